#!/usr/bin/env bash
# Runs replay.py.
exec env PYTHONPATH="$(dirname "$0")/../../Support" python3 -B "$(dirname "$0")/replay.py"
