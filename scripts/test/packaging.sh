#!/usr/bin/env bash
# Tests what scripts/release.sh refuses, in a small Git repository. The rig's scenario upgrade installs what it builds.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

case ${1:-} in
    -h | --help) echo "usage: scripts/test/packaging.sh"; exit 0 ;;
    ?*) echo "usage: scripts/test/packaging.sh" >&2; exit 2 ;;
esac
packages+=(git)
install_packages >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export GIT_CONFIG_GLOBAL=/dev/null GNUPGHOME=$work/keys DEBEMAIL=test@ddbnode.invalid
unset DDBNODE
version_file=Sources/Model/ClusterModel/DDBVersion.swift chart=scripts/container/helm/ddbnode/Chart.yaml

commit() { git add --all && git -c user.name=test -c user.email=test@ddbnode.invalid commit --quiet --message "$1"; }
set_version() { sed -i -E "s/(let text.* = )\".*\"/\1\"$1\"/" $version_file; }

# usage: refuse TEXT ARGUMENT...
refuse() {
    local printed
    if printed=$(scripts/release.sh "${@:2}" 2>&1); then fail "this was not refused: $1"; fi
    [[ $printed == *"$1"* ]] || fail "'$1' is missing from: $printed"
    [ ! -e .build ] || fail "a refused release has left files"
}

mkdir "$work/project"
(cd "$root" && cp --parents scripts/release.sh scripts/lib/common.sh $version_file $chart "$work/project")
cd "$work/project"
git init --quiet
set_version 1.9.0
echo '## 1.9.0' >CHANGELOG.md
echo old >scripts/release.profdata
commit 'the previous release'
echo "$(git rev-parse --short HEAD) 1.9.0" >scripts/releases.txt
commit 'its record'
refuse 'Version 1.9.0 is not newer'
set_version 1.10.0
commit 'the next version'
refuse 'CHANGELOG.md has no section for 1.10.0'
refuse 'The Helm chart is not that of 1.10.0'
echo '## 1.10.0' >CHANGELOG.md
echo 'appVersion: 1.10.0' >$chart
commit 'its changelog'
refuse 'The build profile was recorded before release 1.9.0'
echo new >scripts/release.profdata
refuse 'changes that are not committed'
commit 'its profile'
[ "$(scripts/release.sh --check)" = 'This script has no objection to releasing this commit as 1.10.0.' ] || fail "a correct commit is refused"
DDBNODE=/bin/true refuse 'may come from another commit'
refuse 'cannot sign with the key nobody@ddbnode.invalid' --key nobody@ddbnode.invalid
refuse 'is in use' --output scripts
refuse 'is no writable directory' --output CHANGELOG.md/dist
DEBEMAIL='' refuse 'is no address'
git clone --quiet --depth 1 "file://$PWD" ../shallow
cd ../shallow
refuse 'git fetch --unshallow'
say "scripts/release.sh refuses each obstacle, and accepts a commit without one"
