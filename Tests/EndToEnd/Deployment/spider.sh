#!/usr/bin/env bash
# Runs Docs/Examples/spider on two clusters, and kills one cluster's master during transfers between them. usage: DDBNODE=FILE spider.sh
# shellcheck source=Tests/EndToEnd/Deployment/support.sh
source "$(dirname "$0")/support.sh"

packages+=(mariadb-plugin-spider)
install_packages
example=$root/Docs/Examples/spider
rounds=${DDBNODE_KILLS:-3}
port=$((20000 + RANDOM % 10000))
declare -A nodes=()
# shellcheck disable=SC2016
cleanups+=('for pid in "${nodes[@]}"; do end_process KILL "$pid"; done')

# usage: start CLUSTER NODE   The address of the node is 127.0.CLUSTER.NODE.
start() {
    DDBNODE_PEERS=127.0.$1.1:$port,127.0.$1.2:$port,127.0.$1.3:$port DDBNODE_CLUSTER_SECRET=secret-of-cluster-$1 DDBNODE_AUTHENTICATION=accounts \
        MARIADB_ROOT_PASSWORD=root "$DDBNODE" --listen "127.0.$1.$2:$port" --mysql-master-listen "127.0.$1.$2:$((port + 1))" --mysql-listen off \
        --http-listen off --data "$work/node$1$2" --no-console >>"$work/node$1$2.log" 2>&1 &
    nodes[$1$2]=$!
}
shard() { mariadb --no-defaults -h "127.0.$1.2" -P $((port + 1)) -uroot -proot -N "${@:2}"; }
spider() { mariadb --no-defaults --socket "$work/spider.sock" -uroot -N "$@"; }
commits() { shard 2 -e 'SELECT @@gtid_binlog_pos' | sed 's/.*-//'; }
has_progressed() { [ "$(commits)" -gt $(($1 + 100)) ]; }

for cluster in 1 2; do for node in 1 2 3; do start $cluster $node; done; done
mariadb-install-db --no-defaults --datadir="$work/spider" --auth-root-authentication-method=normal --skip-test-db >"$work/install.log" 2>&1
mariadbd --defaults-file="$example/spider.cnf" --user="$(id -un)" --datadir="$work/spider" --socket="$work/spider.sock" --skip-networking \
    >"$work/spider.log" 2>&1 &
nodes[spider]=$!
for cluster in 1 2; do
    eventually 180 "$DDBNODE" status "$work/node${cluster}2"
    shard $cluster <"$example/shard.sql"
done
eventually 60 spider -e 'SELECT COUNT(*) FROM mysql.spider_xa'
sed "s/'10\.0\./'127.0./; s/3306/$((port + 1))/" "$example/spider.sql" | spider
spider bank -e 'INSERT INTO accounts SELECT seq, 1000 FROM seq_1_to_100'

# Each transfer is between an even and an odd account, so it changes both clusters.
transfer_until_told() {
    local batch
    for ((batch = 0; batch < 2000; batch++)); do
        [ ! -e "$work/stop" ] || return 0
        for _ in {1..20}; do echo "CALL transfer($((RANDOM % 50 * 2 + 1)), $((RANDOM % 50 * 2 + 2)), $((RANDOM % 9 + 1)));"; done |
            spider --force bank >>"$work/transfers.log" 2>&1 || true
    done
}

# Completes the branches that a failure has left prepared, as the manual describes.
resolve_prepared() {
    local cluster xid data status
    for cluster in 1 2; do
        while IFS=$'\t' read -r _ length _ data xid; do
            status=$(spider -e "SELECT status FROM mysql.spider_xa WHERE LEFT(data, gtrid_length) = '${data:0:length}'")
            say "cluster $cluster has the prepared branch $xid, whose status is ${status:-unknown}"
            if [ "$status" = COMMIT ]; then shard $cluster -e "XA COMMIT $xid"; else shard $cluster -e "XA ROLLBACK $xid"; fi
        done < <(paste <(shard $cluster -e 'XA RECOVER') <(shard $cluster -e "XA RECOVER FORMAT='SQL'" | cut -f 4))
    done
}

for ((round = 1; round <= rounds; round++)); do
    # Spider is connected to node 2, which must survive.
    if "$DDBNODE" console "$work/node12" -e .role | grep -q role=master; then "$DDBNODE" switchover "$work/node12" --yes >/dev/null 2>&1; fi
    master=$("$DDBNODE" console "$work/node12" -e .role | sed 's/.*master=127\.0\.1\.\([123]\).*/\1/')
    rm -f "$work/stop"
    clients=()
    for _ in 1 2 3 4; do transfer_until_told & clients+=($!); done
    eventually 120 has_progressed "$(commits)"
    end_process KILL "${nodes[1$master]}" 2>/dev/null || true
    eventually 180 has_progressed "$(commits)"
    touch "$work/stop"
    wait "${clients[@]}"
    resolve_prepared
    total=$(($(shard 1 -e 'SELECT SUM(balance) FROM bank.accounts') + $(shard 2 -e 'SELECT SUM(balance) FROM bank.accounts')))
    say "kill $round: the balances add up to $total; $(grep -c ^ERROR "$work/transfers.log" || true) transfers have failed so far"
    [ $total -eq 100000 ] || fail "the balances should add up to 100000"
    start 1 "$master"
    eventually 180 "$DDBNODE" status "$work/node12"
done
expect 100000 spider -e 'SELECT SUM(balance) FROM bank.accounts'
