# shellcheck shell=bash disable=SC2154
# A gateway beside its limit: two relays with TLS between them, which understand nothing, in front of the same master's database.

# start_relay <name> <options of its port> <target>
start_relay() {
    choose_port "$1"
    printf 'global\n nbthread 1\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1h\n timeout server 1h\n' >"$work/$1.cfg"
    printf 'listen relay\n bind 127.0.0.1:%s %s\n server next %s\n' "$(port_of "$1")" "$2" "$3" >>"$work/$1.cfg"
    harness spawn "$1" haproxy -db -f "$work/$1.cfg"
}

need_relays() {
    need_requests
    ! is_ready relays || return 0
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=relay -keyout - -out - >"$work/relay.pem" 2>/dev/null
    start_relay far-relay "ssl crt $work/relay.pem" "unix@$(node_socket requests)"
    start_relay near-relay '' "127.0.0.1:$(port_of far-relay) ssl verify none"
    await near-relay "$(server_at near-relay)" >/dev/null
    touch "$work/relays.ready"
}

# compare_relays <sysbench workload> <threads>
compare_relays() {
    local name=relays-${1/_/-}-$2 pair side
    need_relays
    note row "$name" "oltp_$1, threads: $2, through a gateway" 'two relays' 1/s higher 1.0
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        for side in ddbnode:requests-gateway against:near-relay; do
            note value "$name" "${side%:*}" "$pair" "$(rate_at "${side#*:}" "oltp_$1" "$2")"
            settle_requests
        done
    done
}

compare_relays_point_select_16() { compare_relays point_select 16; }
compare_relays_insert_1() { compare_relays insert 1; }
compare_relays_insert_16() { compare_relays insert 16; }
compare_relays_write_only_16() { compare_relays write_only 16; }
compare_relays_read_write_16() { compare_relays read_write 16; }

# Inserts for longer than the ten minutes after which IDs expire. The table's growth slows both sides, so the relays run at the start and at the end.
compare_sustained() {
    local minute count peak=0 seconds=$seconds
    need_relays
    [ -n "$quick" ] || seconds=60
    note row sustained-first 'oltp_insert, threads: 16, through a gateway, the first of 15 minutes' 'two relays' 1/s higher -
    note row sustained-last 'oltp_insert, threads: 16, through a gateway, the last of 15 minutes' 'two relays' 1/s higher -
    note row sustained-ids 'the most rows of ddbnode.outcomes after one of those minutes' 'the rows that were inserted' rows lower -
    note value sustained-first against 1 "$(seconds=$((seconds / 2)) rate_at near-relay oltp_insert 16)"
    for minute in {1..15}; do
        progress "sustained: minute $minute of 15"
        rate_at requests-gateway oltp_insert 16 >>"$work/sustained.rates"
        count=$(ask_socket "$(node_socket requests)" 'SELECT COUNT(*) FROM ddbnode.outcomes')
        peak=$((count > peak ? count : peak))
    done
    settle_requests
    note value sustained-last against 1 "$(seconds=$((seconds / 2)) rate_at near-relay oltp_insert 16)"
    note value sustained-first ddbnode 1 "$(head -n 1 "$work/sustained.rates")"
    note value sustained-last ddbnode 1 "$(tail -n 1 "$work/sustained.rates")"
    note value sustained-ids ddbnode 1 "$peak"
    note value sustained-ids against 1 "$(awk -v seconds="$seconds" '{ sum += $1 } END { print int(sum * seconds) }' "$work/sustained.rates")"
}
