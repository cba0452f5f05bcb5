#!/usr/bin/env bash
# Times the copy beside mariadb-dump piped into a plain server, and reports the peak memory. usage: speed.sh [MEGABYTES]
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

megabytes=${1:-1000}
source_options=(--max-binlog-size=1G)
create_source
start_cluster
rows=0
for table in 1 2 3 4; do old shop -e "CREATE TABLE bulk$table (id INT PRIMARY KEY, k INT, body VARCHAR(1000), KEY (k))"; done
for size in $((megabytes / 10)) "$megabytes"; do
    if [ $rows -gt 0 ]; then ddbnode import abort "$node" --yes >/dev/null; await_position 2; await_position 3; fi
    for table in 1 2 3 4; do
        old shop -e "SET sql_log_bin = 0; INSERT INTO bulk$table SELECT seq, CRC32(seq) % 1e6, REPEAT(SHA2(seq, 256), 15) FROM seq_$((rows + 1))_to_$((size * 250))"
    done
    rows=$((size * 250)) start=$SECONDS
    ddbnode import start "$node" "${from[@]}" >/dev/null 2>&1
    say "$size MB: the import took $((SECONDS - start)) s; the node's peak is $(peak "${pids[1]}"), its worker's $(peak "$(pgrep --parent "${pids[1]}" --full 'import worker')")"
done
for number in 2 3; do eventually 600 await_position $number; done
say "the slaves had applied it after $((SECONDS - start)) s"
for number in 1 2 3; do stop KILL $number; done
mariadb-install-db --no-defaults --datadir="$work/plain" --auth-root-authentication-method=normal >install.log 2>&1
mariadbd --no-defaults --user="$(id -un)" --datadir="$work/plain" --socket="$work/plain.sock" --skip-networking >plain.log 2>&1 &
pids[plain]=$!
eventually 60 mariadb --no-defaults -S plain.sock -uroot -e 'DO 1'
start=$SECONDS
mariadb-dump --no-defaults -S old.sock -uroot --single-transaction --routines --events --databases shop | mariadb --no-defaults -S plain.sock -uroot
say "$megabytes MB: mariadb-dump into a plain server took $((SECONDS - start)) s"
