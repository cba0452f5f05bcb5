#!/usr/bin/env bash
# Imports from a source like a managed service: its certificate is verified, no account has SUPER, and it writes a heartbeat as a statement.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -addext "subjectAltName=IP:$1" -keyout "$2.key" -out "$2.pem" 2>/dev/null; }
certificate 127.0.0.1 old
certificate 127.0.0.1 other
source_options=(--ssl-cert="$work/old.pem" --ssl-key="$work/old.key" --event-scheduler)
create_source
old -e "REVOKE ALL ON *.* FROM mover; GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, REPLICATION SLAVE, BINLOG MONITOR ON *.* TO mover;
    ALTER EVENT shop.tick DISABLE; CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value BIGINT)"
beat() {
    for ((count = 0; count < 3000; count++)); do
        echo "SET binlog_format = STATEMENT; INSERT INTO mysql.rds_heartbeat2 VALUES (1, @n := $count) ON DUPLICATE KEY UPDATE value = @n; DO SLEEP(0.03);"
    done | old
}
beat 2>/dev/null &
start_node 1
eventually 60 ddbnode console "$work/node1" -e 'DO 1'
import() { timeout 200 ddbnode import "$1" "$node" "${@:2}"; }

refuse 'PEM file' import check "${from[@]}" --source-ca old.key
refuse 'signed by a CA of --source-ca' import check "${from[@]}" --source-ca other.pem
refuse 'must name localhost' import check --from "mysql://mover@localhost:$source_port" --password-file source.password --source-ca old.pem
expect 'certificate is not verified' import check "${from[@]}"
cat other.pem old.pem >bundle.pem
expect 'wait-for-read-only' import start "${from[@]}" --source-ca bundle.pem
start_writer $source_port 1
await_writes 100
refuse 'wait-for-read-only' import cutover --yes
import cutover --yes --wait-for-read-only >cutover.log 2>&1 &
pids[cutover]=$!
eventually 30 sh -c "ddbnode import status $node --json | grep 'waiting for you'"
await_writes 100
old -e 'SET GLOBAL read_only = ON'
wait "${pids[cutover]}" || fail "the cutover failed: $(cat cutover.log)"
unset 'pids[cutover]'
stop_writer
require_acknowledged stored 1
expect ON stored 1 -e 'SELECT @@event_scheduler'

say "the heartbeat is no client's write"
position() { import status --json | grep -o '"position":"[^"]*"'; }
before=$(position)
has_advanced() { [ "$(position)" != "$before" ]; }
eventually 30 has_advanced
import status >/dev/null
old -e 'UPDATE shop.counter SET value = 0'
eventually 30 sh -c "ddbnode import status $node | grep 'after the cutover'"
