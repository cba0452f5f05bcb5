#!/usr/bin/env bash
# Runs a command in a Debian 13 root, which has MariaDB 11.8. The first run creates the root.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/debian13.sh command [argument ...]

Runs the command in a Debian 13 root with MariaDB 11.8. The checkout, the Swift toolchain, the working directory and the temporary
directories have the same paths inside as outside. The first run creates the root with debootstrap (about 700 MB). It needs root.

  \$DDBNODE_DEBIAN13         the root's directory (default: ~/.cache/ddbnode/debian13)
  \$DEBIAN_MIRROR            the Debian mirror (default: debootstrap's)
  \$DEBIAN_SECURITY_MIRROR   the mirror of security updates (default: deb.debian.org)
TEXT
}

system=${DDBNODE_DEBIAN13:-${XDG_CACHE_HOME:-$HOME/.cache}/ddbnode/debian13}
guest_packages=(
    mariadb-server mariadb-client mariadb-backup libmariadb3 tzdata libedit2 libxxhash0 libstdc++6 libatomic1
    netcat-openbsd openssl tmux procps curl iproute2 python3
)

create_root() {
    local packages=(debootstrap)
    install_packages
    say "creating a Debian 13 root in $system" >&2
    # A root is complete only when it has the marker file. Nothing is mounted in it outside of a private mount namespace.
    rm -rf --one-file-system "$system"
    unshare --mount debootstrap --variant=minbase trixie "$system" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} >"$system.log" 2>&1 ||
        fail "debootstrap failed; see $system.log"
    # Installing MariaDB must not start its service.
    printf '#!/bin/sh\nexit 101\n' >"$system/usr/sbin/policy-rc.d"
    chmod +x "$system/usr/sbin/policy-rc.d"
    cp /etc/hosts /etc/resolv.conf "$system/etc/"
    echo "deb ${DEBIAN_SECURITY_MIRROR:-http://deb.debian.org/debian-security} trixie-security main" >"$system/etc/apt/sources.list.d/security.list"
    chroot "$system" env -u TMPDIR DEBIAN_FRONTEND=noninteractive \
        sh -c "apt-get update && apt-get install -y --no-install-recommends ${guest_packages[*]}" >>"$system.log" 2>&1 ||
        fail "installing MariaDB in the Debian 13 root failed; see $system.log"
    printf '%s\n' "${guest_packages[*]}" >"$system/.complete"
}

# Runs in a private mount namespace, so the mounts end with the command.
enter_root() {
    local directory toolchain=
    if command -v swift >/dev/null; then toolchain=$(dirname "$(dirname "$(readlink -f "$(command -v swift)")")"); fi
    # A toolchain in /usr cannot be shared. Programs that link the Swift runtime statically still run.
    if [ "$toolchain" = /usr ]; then toolchain=/usr/lib/swift; fi
    for directory in /proc /sys /dev /tmp /var/tmp "${TMPDIR:-/tmp}" "$root" "$PWD" ${toolchain:+"$toolchain"}; do
        if [ "$directory" = / ] || [ "$directory" -ef "$system$directory" ]; then continue; fi
        mkdir -p "$system$directory"
        mount --rbind "$directory" "$system$directory"
    done
    # Unlike chroot, pivot_root leaves the command free to create mount and user namespaces of its own.
    mount --rbind "$system" "$system"
    directory=$PWD
    cd "$system"
    pivot_root . mnt
    cd "$directory"
    exec env LC_ALL=C.UTF-8 "$@"
}

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    '') usage >&2; exit 2 ;;
    --enter) shift; enter_root "$@" ;;
esac
[ "$(id -u)" -eq 0 ] || fail "a Debian 13 root needs root privileges; run this with sudo"
mkdir -p "$(dirname "$system")"
(
    flock 9
    [ "$(cat "$system/.complete" 2>/dev/null)" = "${guest_packages[*]}" ] || create_root
) 9>"$system.lock"
exec unshare --mount "$root/scripts/test/debian13.sh" --enter "$@"
