# shellcheck shell=bash
# Shared by the scripts that start Galera nodes; sourced, not run.

# usage: write_copied_transfer DATA_DIRECTORY BIN_DIRECTORY   Writes the script of --wsrep-sst-method=copied.
# A node that begins on a copy of that stopped node's files gets only the writes that it has missed, so the script only reports their state.
write_copied_transfer() {
    local state
    state=$(awk '$1 == "uuid:" { uuid = $2 } $1 == "seqno:" { print uuid ":" $2 }' "$1/grastate.dat")
    printf '#!/bin/sh\ncase "$*" in *donor*) echo "done %s" ;; *) echo "ready 127.0.0.1:1/copied"; sleep 1; echo "%s 0" ;; esac\n' "$state" "$state" \
        >"$2/wsrep_sst_copied"
    chmod +x "$2/wsrep_sst_copied"
}
