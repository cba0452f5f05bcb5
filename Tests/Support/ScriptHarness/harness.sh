# shellcheck shell=bash
# The harness for shell scripts, which set $root and $work. The commands are listed in __main__.py.

# A caller may set the array $on to a command that runs another one, such as `ip netns exec NAME`.
# shellcheck disable=SC2154
harness() { PYTHONPATH=${root:?}/Tests/Support "${on[@]}" python3 -B -m ScriptHarness "${work:?}" "$@"; }

# The launch time of a process, in microseconds since the epoch. Timings that begin here exclude Python's startup.
started_at() { cut -d' ' -f1 "$work/$1.started"; }
