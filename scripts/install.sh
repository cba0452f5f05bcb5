#!/usr/bin/env bash
# Builds ddbnode and installs it with its manual, shell completions and systemd unit.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/install.sh [--prefix DIR]

Installs the missing Debian packages, builds ddbnode, and installs it under DIR (default: /usr/local). It uses sudo if it cannot write there.
With the default prefix, it also creates the system user ddbnode, so that ddbnode init can start the service. It starts nothing.

  \$DDBNODE   a binary to install instead of building one
  \$DESTDIR   a staging directory that is put before the prefix; the system is then left unchanged
TEXT
}

misused() { printf 'install.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }

prefix=/usr/local
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --prefix=?*) prefix=${1#*=} ;;
        --prefix) [ -n "${2:-}" ] || misused "--prefix needs a directory"; prefix=$2; shift ;;
        *) misused "unknown argument $1" ;;
    esac
    shift
done
prefix=$(realpath --canonicalize-missing --no-symlinks -- "$prefix")
target=${DESTDIR:-}$prefix

packages+=(python3)
install_packages
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release; fi

umask 022
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
mkdir -p "$stage"/{bin,lib/{systemd/system,sysusers.d},share/{man/man1,doc/ddbnode,bash-completion/completions,fish/vendor_completions.d,zsh/site-functions}}
install -m 755 "$binary" "$stage/bin/ddbnode"
strip --remove-section=.comment --remove-section=.note "$stage/bin/ddbnode"
python3 "$root/scripts/lib/manpages.py" "$binary" "$stage/share/man/man1"
"$binary" --generate-completion-script bash | sed '1{/^#!/d}' >"$stage/share/bash-completion/completions/ddbnode"
"$binary" --generate-completion-script fish >"$stage/share/fish/vendor_completions.d/ddbnode.fish"
"$binary" --generate-completion-script zsh >"$stage/share/zsh/site-functions/_ddbnode"
unit=$(<"$root/scripts/systemd/ddbnode.service")
printf '%s\n' "${unit//\/usr\/local/"$prefix"}" >"$stage/lib/systemd/system/ddbnode.service"
# The second role on a machine has a unit and paths of its own.
for role in node gateway; do
    sed -E "s#(/etc/|StateDirectory=)ddbnode#&-$role#; s#^(Description=).*#\\1ddbnode, the $role on a machine that has both roles#" \
        "$stage/lib/systemd/system/ddbnode.service" >"$stage/lib/systemd/system/ddbnode-$role.service"
done
cp "$root/scripts/systemd/ddbnode.sysusers" "$stage/lib/sysusers.d/ddbnode.conf"
cp -r "$root"/{README.md,CHANGELOG.md,LICENSE,Docs,node.json.example} "$stage/share/doc/ddbnode/"

as_owner=()
if ! mkdir -p "$target" 2>/dev/null || [ ! -w "$target" ]; then
    command -v sudo >/dev/null || fail "$target is not writable; run this as root, or choose a directory with --prefix"
    as_owner=(sudo)
fi
# install(1) replaces a file instead of overwriting it, so a running node is not disturbed.
while IFS= read -r -d '' file; do
    mode=644
    if [ "$file" = bin/ddbnode ]; then mode=755; fi
    "${as_owner[@]}" install -D -m $mode "$stage/$file" "$target/$file" || fail "$target/$file could not be written"
done < <(find "$stage" -type f -printf '%P\0')
[ -z "${DESTDIR:-}" ] || exit 0

if [ "$prefix" = /usr/local ] && [ -d /run/systemd/system ]; then
    "${as_owner[@]}" systemd-sysusers "$prefix/lib/sysusers.d/ddbnode.conf"
    "${as_owner[@]}" systemctl daemon-reload
    [ ! -d /etc/needrestart ] || "${as_owner[@]}" install -D -m 644 "$root/scripts/systemd/needrestart.conf" /etc/needrestart/conf.d/ddbnode-local.conf
fi
say "installed $("$prefix/bin/ddbnode" --version) as $prefix/bin/ddbnode"
[[ ":$PATH:" == *":$prefix/bin:"* ]] || say "add $prefix/bin to PATH"
say "try it with: ddbnode demo"
