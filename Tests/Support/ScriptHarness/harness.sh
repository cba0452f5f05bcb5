# shellcheck shell=bash
# The harness for shell scripts, which set $root and $work. The commands are listed in __main__.py.

harness() { PYTHONPATH=${root:?}/Tests/Support python3 -B -m ScriptHarness "${work:?}" "$@"; }

# The launch time of a process, in microseconds since the epoch. Timings that begin here exclude Python's startup.
started_at() { cut -d' ' -f1 "$work/$1.started"; }
