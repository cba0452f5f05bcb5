#!/usr/bin/env bash
# Runs the tests of drivers, frameworks and MariaDB's client library twice, straight at a server and through a cluster's nodes, and compares test by test.
set -euo pipefail
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/compatibility.sh [suite ...] [--through master|slave|both] [--short] [--only TEXT]...

suites:
  programs      one scenario in six languages: PHP (mysqli, PDO), Perl, Ruby, Java, Go, Node, which also asks what the drivers' own tests don't
  go            go-sql-driver's own tests
  php           mysqli's and PDO's, of PHP itself
  perl          DBD::MariaDB's
  node          mysql's, for Node
  mysqlclient, aiomysql, connector
                those of three drivers for Python; the last is MariaDB's own
  oracle        the scenario of the programs with Oracle's MySQL Connector/Python, in Python and on libmysqlclient
  sqlalchemy    SQLAlchemy's suite for dialects
  django        Django's tests of its database layer, 12 apps
  client        mariadb-client-test, MariaDB's own
  applications  the mariadb client, mariadb-dump, mydumper, percona-toolkit, sysbench, mysqld-exporter; without --short also phpMyAdmin and
                WordPress, in which posts are written while the master is killed
  failover      applications in five languages write on while the master, which they are connected to, is killed
  frameworks    MediaWiki, ActiveRecord, Alembic and HikariCP install their schemas through a slave's master port, then write without retries
                through a switchover and a kill -9 of the master; --only: applications whose name matches TEXT, a regular expression

Without a suite: all of them, in over an hour; --short: some tests of each. What they need is installed: Debian packages, and Python's in a folder of
their own. Differences that are meant are listed, each with its reason, in Tests/Compatibility/Drivers/known-differences.txt. \$DDBNODE names a binary to test instead of
building one.

exit codes: 0 no difference without a reason; 1 there is one; 2 wrong command line
TEXT
}

wrong() { printf '%s\n\n' "compatibility.sh: $*" >&2; usage >&2; exit 2; }

arguments=() suites=()
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --short) arguments+=("$1"); shift ;;
        --only) [ -n "${2:-}" ] || wrong "--only needs a text"; arguments+=("$1" "$2"); shift 2 ;;
        --through) case ${2:-} in master | slave | both) ;; *) wrong "--through is master, slave or both" ;; esac; arguments+=("$1" "$2"); shift 2 ;;
        programs | go | php | perl | node | mysqlclient | aiomysql | connector | oracle | sqlalchemy | django | client | applications | failover | frameworks)
            suites+=("$1"); shift ;;
        *) wrong "what is $1?" ;;
    esac
done
wants() { [ ${#suites[@]} -eq 0 ] || [[ " ${suites[*]} " == *" $1 "* ]]; }

packages+=(python3-dev python3-venv gcc)
if wants client; then packages+=(mariadb-test mariadb-test-data); fi
if wants programs || wants failover || wants go || wants php || wants perl || wants node; then
    packages+=(php-cli php-mysql libdbd-mysql-perl libdbd-mariadb-perl libtest-deep-perl ruby-mysql2 default-jdk-headless libmariadb-java golang-go
        golang-github-go-sql-driver-mysql-dev nodejs node-mysql)
fi
if wants applications; then
    packages+=(mydumper percona-toolkit sysbench curl php-cli php-mysql php-xml php-mbstring php-gd php-getid3 phpmyadmin dbconfig-no-thanks)
fi
if wants frameworks; then
    packages+=(php-cli php-mysql php-xml php-mbstring php-intl ruby-activerecord ruby-mysql2 default-jdk-headless libmariadb-java libhikaricp-java)
fi
install_packages >&2
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release >&2; fi

kept=$root/.build/compatibility
modules=(pytest 'SQLAlchemy==2.1.*' 'Django==5.2.*' 'PyMySQL==1.1.*' mysqlclient)
if wants aiomysql; then modules+=(aiomysql uvloop); fi
if wants connector; then modules+=(mariadb); fi
# The C extension of later releases needs a newer OpenSSL than Debian 12 has.
if wants oracle; then modules+=('mysql-connector-python==9.5.*'); fi
if wants frameworks; then modules+=('alembic==1.*'); fi
[ -x "$kept/python/bin/pip" ] || python3 -m venv "$kept/python"
# Some take minutes to compile.
CFLAGS=-O0 "$kept/python/bin/pip" -q --disable-pip-version-check install --prefer-binary "${modules[@]}" || fail "Python's packages can't be installed"
if wants applications && [ ! -e "$kept/packages/usr/bin/prometheus-mysqld-exporter" ]; then
    unpack_packages "$kept/packages" wordpress wordpress-theme-twentytwentythree prometheus-mysqld-exporter
fi
if wants frameworks && [ ! -e "$kept/packages/usr/share/mediawiki" ]; then unpack_packages "$kept/packages" mediawiki mediawiki-classes; fi
home=$(mktemp -d "$kept/run-XXXXXX")
trap 'rm -rf "$home"' EXIT
PYTHONPATH=$root/Tests:$root/Tests/Support "$kept/python/bin/python" -B "$root/Tests/Compatibility/Drivers/run.py" --ddbnode "$binary" --home "$home" \
    --python "$kept/python" ${arguments[@]+"${arguments[@]}"} ${suites[@]+"${suites[@]}"} || exit 1
