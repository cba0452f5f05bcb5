# Shared by the scripts; sourced, not run.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

say() { printf '%s\n' "$*"; }
fail() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

# Debian packages: what the build links against, what a node runs, what the tests and examples use.
packages=(mariadb-server-core mariadb-client mariadb-backup libmariadb-dev libedit-dev libssl-dev zlib1g-dev libxxhash-dev libzstd-dev libcurl4-openssl-dev pkg-config netcat-openbsd openssl)

# Installs those packages that are missing.
install_packages() {
    local missing=() name
    for name in "${packages[@]}"; do
        dpkg-query -W -f '${Status}' "$name" 2>/dev/null | grep -q 'install ok installed' || missing+=("$name")
    done
    [ ${#missing[@]} -eq 0 ] && return
    command -v apt-get >/dev/null || fail "these Debian packages are missing and apt-get is not here: ${missing[*]}"
    local as_root=()
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null || fail "these packages are missing: ${missing[*]}; install them as root: apt-get install ${missing[*]}"
        as_root=(sudo)
    fi
    # Scripts may run side by side, and apt-get does not wait for another.
    as_root=(flock --close "$root/scripts/lib/common.sh" "${as_root[@]}")
    say "installing ${missing[*]}"
    "${as_root[@]}" apt-get update -qq || fail "apt-get update failed"
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null ||
        fail "apt-get install ${missing[*]} failed"
}

# usage: unpack_packages DIRECTORY PACKAGE...   This is for packages that would bring a web server or a service if they were installed.
unpack_packages() {
    (mkdir -p "$1" && cd "$1" && apt-get -qq download "${@:2}" && for file in *.deb; do dpkg-deb -x "$file" .; done && rm ./*.deb) ||
        fail "these packages can't be fetched: ${*:2}"
}

# usage: need_python NAME MODULE...   Installs these modules in .build/NAME-python.
need_python() {
    local directory=$root/.build/$1-python
    [ -x "$directory/bin/pip" ] || python3 -m venv "$directory"
    "$directory/bin/pip" -q --disable-pip-version-check install "${@:2}" || fail "pip can't install ${*:2}"
}

need_swift() { command -v swift >/dev/null || fail "swift is not in PATH; install Swift 6.2 or later from swift.org"; }

# The release binary, built when a source is newer.
build_release() {
    need_swift
    say "building ddbnode (release; the first time takes a few minutes)"
    (cd "$root" && swift build -c release --static-swift-stdlib --product ddbnode 2>&1 | tail -n 20) || fail "the build failed"
    binary=$(cd "$root" && swift build -c release --static-swift-stdlib --product ddbnode --show-bin-path)/ddbnode
}

# usage: build_debug PRODUCT   Builds without the optimizer, which is what the tests run. The compiler's output is in .build/build.log.
build_debug() {
    need_swift
    mkdir -p "$root/.build"
    (cd "$root" && swift build --product "$1" >.build/build.log 2>&1) || {
        grep -vE '^\[[0-9]+/[0-9]+\]' "$root/.build/build.log" | tail -n 200 >&2
        fail "the build failed"
    }
    # The compiler reports a warning again only if it compiles that file again.
    sed -nE 's/^(\/[^:]*\.swift):[0-9:]+ (warning: |note: expanded code).*/\1/p' "$root/.build/build.log" | xargs -r -d '\n' touch -c
}

# usage: link_static_debug FILE   Links the objects of the debug build once more, with the Swift runtime, as a package needs it.
link_static_debug() {
    local libraries
    read -r -a libraries <<<"$(pkg-config --libs zlib libxxhash openssl libmariadb libedit libzstd)"
    build_debug ddbnode
    # Objects that were compiled for the shared runtime do not name the parts of the static one.
    swiftc -static-stdlib -o "$1" -Xlinker --defsym -Xlinker main=ddbnode_main "@$root/.build/debug/ddbnode.product/Objects.LinkFileList" \
        "${libraries[@]}" -l_FoundationCShims -l_FoundationCollections -lswiftSynchronization || fail "the debug build cannot be linked statically"
}

# Builds the release binary, unless $DDBNODE names one.
need_binary() {
    install_packages
    [ -z "${DDBNODE:-}" ] || return 0
    build_release
    export DDBNODE=$binary
}

# usage: run_parts DIRECTORY PART...   Runs Tests/EndToEnd/DIRECTORY/NAME.sh for each part NAME or NAME-ARGUMENT, and exits. A skipped part gives the code 77.
run_parts() {
    local directory=$1 code=0 part status words
    shift
    for part in "$@"; do
        say "== $part"
        status=0
        read -r -a words <<<"${part/-/ }"
        bash "$root/Tests/EndToEnd/$directory/${words[0]}.sh" "${words[@]:1}" || status=$?
        case $status in
            0) say "== $part has passed" ;;
            77) say "== $part was skipped"; code=77 ;;
            *) fail "$part failed" ;;
        esac
    done
    exit $code
}
