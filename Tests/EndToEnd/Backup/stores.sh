#!/usr/bin/env bash
# Runs stores.py, whose argument selects the checks.
exec env PYTHONPATH="$(dirname "$0")/../../Support" python3 -B "$(dirname "$0")/stores.py" "$@"
