#!/usr/bin/env bash
# Runs the image's entry point as a container engine would: as process 1, without privileges, on a read-only root. usage: PACKAGE=FILE container.sh
# shellcheck source=Tests/EndToEnd/Deployment/support.sh disable=SC2016
source "$(dirname "$0")/support.sh"

image=$work/image
copy_clean_root trixie "$image"
cp "$PACKAGE" "$root"/scripts/container/{setup,entrypoint}.sh "$image/tmp/"
# Unlike the slim image, this root has systemd, one of whose groups has the image's fixed ID.
chroot "$image" sh -c 'for name in $(awk -F: "\$3 == 999 { print \$1 }" /etc/group); do groupmod --gid 899 "$name"; done'
unshare --mount sh -c 'mount -t proc none "$0/proc" && chroot "$0" env -u TMPDIR bash -c "bash /tmp/setup.sh /tmp/ddbnode_*.deb"' "$image" \
    >"$work/setup.log" 2>&1 || fail "the image's setup failed"
write_hosts "$image"
mkdir -p "$image/run/secrets"
echo 0123456789abcdef0123 >"$image/run/secrets/cluster-secret"
echo root-secret >"$image/run/secrets/root-password"
echo 'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO t VALUES ();' >"$image/docker-entrypoint-initdb.d/1.sql"
echo 'mariadb -uroot -p"$(cat /run/secrets/root-password)" app -e "INSERT INTO t VALUES ()"' >"$image/docker-entrypoint-initdb.d/2.sh"
create_network

base=(PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/var/lib/ddbnode DDBNODE_DATA=/var/lib/ddbnode/data)
variables=(MARIADB_ROOT_PASSWORD_FILE=/run/secrets/root-password MARIADB_DATABASE=app MARIADB_USER=app MARIADB_PASSWORD=app-secret)
engines=()

start() {
    install -d -o 999 -g 999 "$work/volume$1"
    ip netns exec "$network-$1" unshare --mount --uts --pid --fork --kill-child sh -ec '
        hostname "db$1"; image=$2; mount --bind "$image" "$image"; mount -o remount,bind,ro "$image"; mount --bind "$3" "$image/var/lib/ddbnode"
        mount -t proc none "$image/proc"; mount --rbind /dev "$image/dev"; mount -t tmpfs none "$image/tmp"; mount -t tmpfs none "$image/run/mysqld"
        shift 3; exec chroot --userspec=999:999 "$image" env -i "$@" entrypoint.sh' sh "$1" "$image" "$work/volume$1" "${base[@]}" "${variables[@]}" \
        </dev/null >>"$work/db$1.log" 2>&1 &
    engines[$1]=$!
}

first_process() { pgrep --parent "${engines[$1]}"; }
inside() { nsenter --target "$(first_process "$1")" --all --root --wd --setuid 999 --setgid 999 env -i "${base[@]}" "${@:2}"; }
sql() { inside "$1" mariadb -h "db$2" -uapp -papp-secret app -Ne "$3"; }

# usage: stop SIGNAL NUMBER   Returns the container's exit code.
stop() {
    local status=0
    kill "-$1" "$(first_process "$2")"
    wait "${engines[$2]}" || status=$?
    unset "engines[$2]"
    return $status
}
cleanups+=('for number in "${!engines[@]}"; do stop KILL "$number"; done')

say "one container with the official image's variables"
start 1
eventually 120 inside 1 healthcheck.sh
expect 2 sql 1 1 'SELECT COUNT(*) FROM t'
expect ddbnode inside 1 cat /proc/1/comm
inside 1 sh -c '(sleep 0.2 &); sleep 1'
if inside 1 ps -e -o stat= | grep Z; then fail "an orphan was not reaped"; fi
stop TERM 1 || fail "the container did not stop cleanly"
rm -r "$work/volume1"

say "three containers with one configuration"
variables+=("DDBNODE_PEERS=db1:7001,db2:7001,db3:7001" DDBNODE_CLUSTER_SECRET_FILE=/run/secrets/cluster-secret)
for number in 3 2 1; do start $number; done
eventually 180 inside 3 ddbnode status
for number in 1 2 3; do inside $number healthcheck.sh; done
expect 3 sql 1 3 'INSERT INTO t VALUES (); SELECT COUNT(*) FROM t'
expect root@% inside 2 mariadb -h db3 -uroot -proot-secret -Ne 'CREATE DATABASE other; SELECT CURRENT_USER()'

say "the founder loses its volume, and rejoins"
stop KILL 1 || true
rm -r "$work/volume1"
expect 4 sql 2 3 'INSERT INTO t VALUES (); SELECT COUNT(*) FROM t'
start 1
eventually 180 inside 1 ddbnode status
expect 4 sql 1 1 'SELECT COUNT(*) FROM t'

say "a gateway takes its settings from the environment"
node_variables=("${variables[@]}")
key=$(inside 2 sh -c 'ddbnode token create --gateway | grep -o "ddb2:[^ ]*" | ddbnode gateway key -')
variables=(DDBNODE_ROLE=gateway "DDBNODE_PEERS=db1:7001,db2:7001,db3:7001" "DDBNODE_GATEWAY_KEY=$key")
start 4
variables=("${node_variables[@]}")
eventually 30 inside 4 healthcheck.sh
expect 'forwards to the master' inside 4 ddbnode status
for host in localhost 127.0.0.1; do expect 4 inside 4 mariadb -h $host -uapp -papp-secret app -Ne 'SELECT COUNT(*) FROM t'; done
stop TERM 4 || fail "the gateway did not stop cleanly"
if grep 'no effect on a gateway' "$work/db4.log"; then fail "the entry point has given the gateway a node's setting"; fi

say "all containers restart"
for number in 1 2 3; do stop TERM $number || fail "container $number did not stop cleanly"; done
for number in 2 1 3; do start $number; done
eventually 180 inside 2 ddbnode status
expect 4 sql 2 1 'SELECT COUNT(*) FROM t'
