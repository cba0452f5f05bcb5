#!/usr/bin/env bash
# Builds the Debian packages into .build/package/ and checks them with lintian.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/package.sh

Builds .build/package/ddbnode_<version>_<architecture>.deb, and checks it with lintian. The package ddbnode-gateway beside it has the same program,
and does not depend on MariaDB's server. A package that is built on Debian 12 also installs on Debian 13. The machines that install it need no Swift.

  \$DDBNODE               a binary to package instead of building one; it must link the Swift runtime statically
  \$DDBNODE_DEB_VERSION   the package's version (default: the program's version, the commit's time and the commit)
  \$DEBFULLNAME, \$DEBEMAIL  the package's maintainer
TEXT
}

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    ?*) printf 'package.sh: unknown argument %s\n\n' "$1" >&2; usage >&2; exit 2 ;;
esac

packages+=(debhelper build-essential lintian python3)
install_packages
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release; fi
if ldd "$binary" | grep -q libswift; then fail "$binary needs the Swift runtime; build it with --static-swift-stdlib"; fi

time=$(git -C "$root" log -1 --format=%ct 2>/dev/null || date +%s)
read -r _ release commit < <("$binary" --version)
version=${DDBNODE_DEB_VERSION:-$release~$(date -u -d "@$time" +%Y%m%d.%H%M%S).${commit//[^0-9a-z]/}}
maintainer="${DEBFULLNAME:-ddbnode project} <${DEBEMAIL:-packages@ddbnode.invalid}>"
output=$root/.build/package
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir -p "$work/ddbnode" "$output"
cp -r "$root/scripts/debian" "$work/ddbnode/"
DDBNODE=$binary DESTDIR=$work/ddbnode/stage "$root/scripts/install.sh" --prefix /usr
cd "$work/ddbnode"
cp "$root/scripts/systemd/needrestart.conf" debian/
shared=$(echo /usr/bin/ddbnode /lib/systemd/system/ddbnode{,-node,-gateway}.service /usr/lib/sysusers.d/ddbnode.conf /usr/share/man/man1/ddbnode{,-join}.1.gz \
    /usr/share/{bash-completion/completions/ddbnode,fish/vendor_completions.d/ddbnode.fish,zsh/vendor-completions/_ddbnode})
for script in preinst postinst prerm postrm; do
    for pair in ddbnode:ddbnode-gateway ddbnode-gateway:ddbnode; do
        cp debian/lintian-overrides "debian/${pair%:*}.lintian-overrides"
        { printf '#!/bin/sh\nset -e\n\n'; tail -n +2 debian/functions; echo; cat "debian/$script"; } |
            sed "s|@PACKAGE@|${pair%:*}|; s|@OTHER@|${pair#*:}|; s|@SHARED@|$shared|" >"debian/${pair%:*}.$script"
    done
    rm "debian/$script"
done
rm debian/lintian-overrides
control=$(<debian/control)
printf '%s\n' "${control//@MAINTAINER@/"$maintainer"}" >debian/control
printf 'ddbnode (%s) stable; urgency=medium\n\n  * The file changelog-releases.md lists the changes.\n\n -- %s  %s\n' \
    "$version" "$maintainer" "$(date -R -d "@$time")" >debian/changelog
# The binary contains the Swift runtime and three Swift packages, whose licence must accompany it.
{
    cat "$root/LICENSE"
    printf '\nThe program is statically linked with the Swift runtime, swift-argument-parser, swift-collections and swift-log,\n'
    printf 'Copyright (c) Apple Inc. and the Swift project authors. They are under the Apache License 2.0; see\n'
    printf '/usr/share/common-licenses/Apache-2.0.\n'
} >debian/copyright
dpkg-buildpackage --build=binary --no-sign >"$output/build.log" 2>&1 || fail "dpkg-buildpackage failed; see $output/build.log"
lintian --fail-on error,warning "$work"/ddbnode*.deb || fail "lintian rejects a package"
rm -f "$output"/ddbnode*.deb
cp "$work"/ddbnode*.deb "$output/"
ls "$output"/ddbnode-gateway_*.deb
ls "$output"/ddbnode_*.deb
