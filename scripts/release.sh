#!/usr/bin/env bash
# Makes a release's packages, their checksums and an apt repository of them.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/release.sh [--key KEY] [--output DIRECTORY] [--trial | --check]

Builds the Debian packages of this commit, and writes them with SHA256SUMS and apt's index files into one directory. Any web server can serve that
directory as an apt repository. Run this on Debian 12, whose packages also install on Debian 13. Docs/CONTRIBUTING.md has the steps of a release.

It refuses uncommitted changes, a version that is released already or that the changelog or the Helm chart lacks, a build profile from before
the previous release, and a missing \$DEBEMAIL, which names the packages' maintainer together with \$DEBFULLNAME.

  --key KEY            signs the repository and the checksums with this secret key of GnuPG, and adds its public key as ddbnode.gpg
  --output DIRECTORY   a directory that is missing or empty (default: .build/dist, which is replaced)
  --trial              refuses none of the above, and gives the packages a version that sorts before the release's;
                       \$DDBNODE may then name the binary
  --check              builds nothing, and only looks for those obstacles

exit codes: 0 success; 1 refused or failed; 2 wrong command line
TEXT
}

misused() { printf 'release.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }

# Prints each reason why this commit cannot be released.
obstacles() {
    local previous_commit previous_version profile_commit
    [ -z "$(git status --porcelain)" ] || say "The checkout has changes that are not committed, which git status lists."
    [[ ${DEBEMAIL:-} =~ ^[^@\ ]+@[^@\ ]+$ ]] || say "\$DEBEMAIL is no address. Set it to one that takes reports of vulnerabilities."
    [ -z "${DDBNODE:-}" ] || say "\$DDBNODE names a binary that may come from another commit. Unset it."
    grep -qxF "## $version" CHANGELOG.md || say "CHANGELOG.md has no section for $version. Add it."
    grep -qxF "appVersion: $version" scripts/container/helm/ddbnode/Chart.yaml || say "The Helm chart is not that of $version. Update Chart.yaml."
    read -r previous_commit previous_version < <(tail -n 1 scripts/releases.txt)
    dpkg --compare-versions "$version" gt "$previous_version" ||
        say "Version $version is not newer than the previous release, $previous_version. Raise it in $version_file."
    if ! git merge-base --is-ancestor "$previous_commit" HEAD 2>/dev/null; then
        say "The history of this commit lacks release $previous_version ($previous_commit). In a shallow clone, run git fetch --unshallow."
        return
    fi
    profile_commit=$(git log -1 --format=%H -- scripts/release.profdata)
    if [ -z "$profile_commit" ] || git merge-base --is-ancestor "$profile_commit" "$previous_commit"; then
        say "The build profile was recorded before release $previous_version. Run scripts/profile.sh, and commit its result."
    fi
}

# Writes the checksums and the index of a flat repository into the working directory.
write_index() {
    local summary
    sha256sum ddbnode*.deb >SHA256SUMS
    apt-ftparchive packages . >Packages
    gzip -9nk Packages
    # The file must not exist yet, or it would list itself.
    summary=$(apt-ftparchive -o APT::FTPArchive::Release::Origin=ddbnode -o APT::FTPArchive::Release::Label=ddbnode release .)
    say "$summary" >Release
}

sign_index() {
    gpg --local-user "$key" --clearsign --output InRelease Release
    gpg --local-user "$key" --armor --detach-sign --output SHA256SUMS.asc SHA256SUMS
    gpg --export --output ddbnode.gpg -- "$key"
}

key='' output='' mode=release
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --key) [[ ${2:--} != -* ]] || misused "--key takes the ID or the address of a key"; key=$2; shift ;;
        --output) [[ ${2:--} != -* ]] || misused "--output takes a directory"; output=$(realpath -m -- "$2"); shift ;;
        --trial | --check) [ "$mode" = release ] || misused "give only one of --trial and --check"; mode=${1#--} ;;
        *) misused "unknown argument $1" ;;
    esac
    shift
done
if [ -n "${DDBNODE:-}" ]; then
    [ -f "$DDBNODE" ] || fail "\$DDBNODE names $DDBNODE, which is no file"
    DDBNODE=$(realpath -- "$DDBNODE")
fi
cd "$root"
version_file=Sources/Model/ClusterModel/DDBVersion.swift
version=$(sed -nE 's/.* let text.* = "(.*)"/\1/p' $version_file)

if [ "$mode" != trial ]; then
    git rev-parse --quiet --verify HEAD >/dev/null 2>&1 || fail "a release is made from a clone of the Git repository, and $root is none"
    reasons=$(obstacles)
    [ -z "$reasons" ] || fail "this commit cannot be released:"$'\n'"$reasons"
    export DDBNODE_DEB_VERSION=$version
fi
if [ -e "$output" ] && { [ ! -d "$output" ] || [ -n "$(ls -A "$output")" ]; }; then fail "$output is in use; name a new or an empty directory"; fi
if [ -n "$key" ]; then
    gpg --local-user "$key" --detach-sign <<<test >/dev/null || fail "GnuPG cannot sign with the key $key; gpg --list-secret-keys shows its keys"
fi
target=${output:-$root/.build/dist}
parent=$(dirname "$target")
until [ -e "$parent" ]; do parent=$(dirname "$parent"); done
if [ ! -d "$parent" ] || [ ! -w "$parent" ]; then fail "$target cannot be created, because $parent is no writable directory"; fi
if [ "$mode" = check ]; then
    say "This script has no objection to releasing this commit as $version."
    exit 0
fi

packages+=(apt-utils)
install_packages
scripts/package.sh >&2
# The directory gets its name only when it is complete.
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cp .build/package/ddbnode*.deb "$work/"
cd "$work"
write_index
[ -z "$key" ] || sign_index
chmod -R a+rX .
[ -n "$output" ] || rm -rf "$target"
mv -T "$work" "$target"
ls -d "$target"/*
[ -n "$key" ] || say "The repository is not signed, so apt needs the option [trusted=yes] for it. --key signs it."
