#!/usr/bin/env bash
# Runs generated schemas and workloads on real clusters, and judges them by oracles that share no code with the product.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

export PYTHONPATH=$root/Tests:$root/Tests/Support
case " $* " in *" --help "* | *" -h "* | *" --list "*) exec python3 -B -m Generated "$@" ;; esac
# With a given binary, nothing is compiled. The root of scripts/test/debian13.sh already has these packages.
if [ -n "${DDBNODE:-}" ]; then packages=(mariadb-server-core mariadb-client mariadb-backup); fi
# The oracle `sessions` needs a login plugin of the full server package.
packages+=(python3 mariadb-server)
need_binary >&2
exec python3 -B -m Generated "$@"
