#!/usr/bin/env bash
# Tests the package as users run it: under systemd, on machines with DNS names, with TLS and accounts, behind a gateway.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/rig.sh [--long] [--server 11.8] [--release COMMIT | --unoptimized] [scenario ...]

The short form:
  sandbox        statements that copy or rename files, mariadb-upgrade and the unit's limits; long: PAM
  logins         every handshake collation, names in other character sets and an expired password, beside a plain server
  names          failovers and restarts while name servers are silent; long: a join, and a name that gets another address
  mysqltest      some of MariaDB's own test files, beside a plain server; long: all of main; \$ONLY selects files by a regular expression
  drivers        some tests of drivers, beside a plain server; long: all, in seven languages; \$DRIVERS names suites
  replay         generated sessions through a power failure and a switchover; long: three more seeds
  faults         the fault campaign's clients, while machines and services fail; long: 60 more faults; \$SEED repeats a run
  restore        init --restore after the loss of all machines, with the archive of the scenarios before it

--long adds:
  applications   WordPress and MediaWiki, while each machine is powered off as the master
  frameworks     Django, SQLAlchemy and rsyslog through 30 kills, 10 switchovers and a minute without a master; without --long: 3, 1 and 20 s
  percona        the manual's commands for pt-online-schema-change, also through a power failure of the master
  incidents      ddbnode top names five causes of slowness after a failover
  hangs          a node or a gateway reports a hung event loop, and the watchdog restarts it
  firewall       join and doctor find a node port that is closed in one direction
  operations     the package's files, its upgrade and removal, backups, rotations, a new machine and a second site
  alarms         a lost slave, gateway, repository, disk and majority give one alarm each, and \$MINUTES (default: 0) of routine work none
  playbook       the manual's Ansible playbook, twice
  upgrade        a signed apt repository, a rolling upgrade from the latest release and back, and a restore of the archive that both have written
  keepalived     the manual's example moves a virtual IP
  distance       a slave without a vote, 40 ms away, delays no commit and causes no election for \$MINUTES (default: 1)

These run only if they are named:
  lifetime       a PHP application moves in from one machine, is upgraded to Debian 13 with a revert and a power failure, and leaves
  sharing        that application's machine becomes the third node beside a gateway of the latest release, and takes the data at the end
  sizes          times and counts of operations on 10,000 tables, beside a tenth of that; \$DATABASES (default: 1000) have ten tables each
  soak           memory, descriptors and files level off in \$MINUTES (default: 120) of logins, DDL, switchovers and gateway restarts

  --server 11.8      uses machines with Debian 13 instead of Debian 12
  --release COMMIT   tests the packages of that commit instead of this checkout's
  --unoptimized      packages the debug build, which spares the minutes of an optimized one

It needs root, and the exit code is 77 without it. It keeps Debian roots in ~/.cache/ddbnode, and the logs of a failure in .build/rig-logs.

  \$DDBNODE                  a binary to package instead of building one; it must link the Swift runtime statically
  \$RIG_DISKS                the directory for the machines' disks (default: /var/tmp)
  \$DEBIAN_MIRROR            the Debian mirror (default: debootstrap's)
  \$DEBIAN_SECURITY_MIRROR   the mirror of security updates (default: deb.debian.org)
TEXT
}

misused() { printf 'rig.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }

short=(sandbox logins names mysqltest drivers replay faults restore)
long=(sandbox logins names mysqltest drivers replay faults applications frameworks percona incidents restore hangs firewall operations alarms playbook upgrade
    keepalived distance)
form=short suite=bookworm commit='' unoptimized='' scenarios=()
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --long) form=long ;;
        --unoptimized) unoptimized=yes ;;
        --server) [ "${2:-}" = 11.8 ] || misused "--server takes 11.8"; suite=trixie; shift ;;
        --release) [ -n "${2:-}" ] || misused "--release takes a commit"; commit=$2; shift ;;
        *) [[ " ${long[*]} lifetime sharing sizes soak " == *" $1 "* ]] || misused "there is no scenario $1"; scenarios+=("$1") ;;
    esac
    shift
done
if [ ${#scenarios[@]} -eq 0 ]; then
    if [ $form = long ]; then scenarios=("${long[@]}"); else scenarios=("${short[@]}"); fi
fi
wants() { [[ " ${scenarios[*]} " == *" $1 "* ]]; }
[ "$(id -u)" -eq 0 ] || { say "the rig needs root"; exit 77; }

packages+=(python3 git iproute2 systemd-container debootstrap curl)
if wants applications; then packages+=(php-cli php-mysql php-xml php-mbstring php-intl php-gd php-getid3); fi
if wants frameworks; then packages+=(python3-dev python3-venv gcc libestr0 libfastjson4); fi
if wants keepalived; then packages+=(keepalived); fi
if wants playbook; then packages+=(ansible-core); fi
if wants incidents; then packages+=(strace); fi
if wants upgrade; then packages+=(gnupg gpgv apt-utils); fi
if wants percona; then packages+=(percona-toolkit); fi
install_packages
unpacked=$root/.build/compatibility/packages
if wants applications; then
    [ -e "$unpacked/usr/share/wordpress" ] || unpack_packages "$unpacked" wordpress wordpress-theme-twentytwentythree
    [ -e "$unpacked/usr/share/mediawiki" ] || unpack_packages "$unpacked" mediawiki mediawiki-classes
fi
if wants frameworks; then
    [ -e "$unpacked/usr/sbin/rsyslogd" ] || unpack_packages "$unpacked" rsyslog rsyslog-mysql
    # compatibility.sh uses the same environment and the same releases.
    python=$root/.build/compatibility/python
    [ -x "$python/bin/pip" ] || python3 -m venv "$python"
    "$python/bin/pip" -q --disable-pip-version-check install --prefer-binary 'SQLAlchemy==2.1.*' 'Django==5.2.*' 'PyMySQL==1.1.*' mysqlclient ||
        fail "Python's packages can't be installed"
fi
export PYTHONPATH=$root/Tests:$root/Tests/Support:$root/Tests/EndToEnd
if wants faults && [ -z "${CAMPAIGN:-}" ]; then
    build_debug campaign
    export CAMPAIGN=$root/.build/debug/campaign
fi
if [ -n "$commit" ]; then
    directory=$(python3 -B -c 'import sys, ScriptHarness.releases as r; print(r.release_packages(sys.argv[1]))' "$commit" | tail -n 1)
else
    if [ -n "$unoptimized" ]; then
        export DDBNODE=$root/.build/ddbnode-static
        link_static_debug "$DDBNODE"
    fi
    "$root/scripts/package.sh" >/dev/null
    directory=$root/.build/package
fi
if [ $suite = trixie ]; then
    "$root/scripts/test/debian13.sh" true
    # The plain servers of the oracles must be of the same series.
    PATH=$root/Tests/Support/debian13:$PATH
fi

# The namespaces take the rig's mounts, networks and processes along, however it ends. The shell stays as their first process, which reaps orphans.
# shellcheck disable=SC2016
exec unshare --mount --pid --kill-child=TERM --mount-proc sh -ec '
    for path in /run/netns /run/systemd; do mkdir -p $path; mount -t tmpfs none $path; done
    "$@" &
    trap "kill $!; wait $!" TERM INT
    wait $!' sh python3 -B -u -m Rig $suite "$directory" $form "${scenarios[@]}"
