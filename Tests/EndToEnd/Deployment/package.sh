#!/usr/bin/env bash
# Follows the Install page on systemd machines of a Debian release: three nodes, a gateway and a second site. usage: PACKAGE=FILE package.sh SUITE
# shellcheck source=Tests/EndToEnd/Deployment/support.sh disable=SC2016
source "$(dirname "$0")/support.sh"

packages=(systemd-container iproute2)
install_packages
copy_clean_root "$1" "$work/db1"
copy_clean_root "$1" "$work/db4"
cgroups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || skip "systemd-nspawn needs cgroup v2"

# The next release is the same program with a later version.
dpkg-deb --raw-extract "$PACKAGE" "$work/next"
sed -i 's/^Version: .*/&.1/' "$work/next/DEBIAN/control"
dpkg-deb -Znone --build "$work/next" "$work/db1/root/next.deb" >/dev/null
cp "$PACKAGE" "$work/db1/root/ddbnode.deb"
cp "${PACKAGE/ddbnode_/ddbnode-gateway_}" "$work/db4/root/ddbnode.deb"
# This machine has had the node's package, which was removed but not purged.
cp "$PACKAGE" "$work/db4/root/node.deb"
chroot "$work/db4" env -u TMPDIR sh -c 'dpkg --force-depends -i /root/node.deb && dpkg -r ddbnode' >"$work/install.log" 2>&1 || fail "the package could not be removed"
for machine in "$work/db1" "$work/db4"; do
    chroot "$machine" env -u TMPDIR DEBIAN_FRONTEND=noninteractive \
        sh -c 'apt-get update && apt-get install -y --no-install-recommends /root/ddbnode.deb mariadb-client-core' \
        >"$work/install.log" 2>&1 || fail "the package could not be installed"
    : >"$machine/etc/machine-id"
    write_hosts "$machine"
done
[ ! -e "$work/db4/usr/sbin/mariadbd" ] || fail "the gateway's package has brought MariaDB's server"
for number in 2 3 5; do cp -a "$work/db1" "$work/db$number"; done
# Debian's installer maps a machine's own name to loopback.
sed -i 's/^10.77.0.1 /127.0.1.1 /' "$work/db1/etc/hosts"

create_network
mkdir "$work/share" "$work/other"
leaders=()

for number in 1 2 3 4 5; do
    cgroup=$cgroups/$network-$number
    mkdir "$cgroup"
    cleanups+=("find $cgroup -depth -type d -delete")
    echo "db$number" >"$work/db$number/etc/hostname"
    # The private cgroup2 mount lets the guest boot on a host that still uses cgroup v1.
    (
        echo $BASHPID >"$cgroup/cgroup.procs"
        exec unshare --cgroup --pid --fork --mount-proc sh -c 'mount -t cgroup2 none /sys/fs/cgroup && exec "$@"' sh \
            systemd-nspawn --quiet --boot --keep-unit --register=no --resolv-conf=off --link-journal=no --machine="$network-$number" --directory="$work/db$number" \
            --bind="$work/share:/mnt/backup" --bind="$work/other:/backup" \
            --network-namespace-path="/run/netns/$network-$number" </dev/null >"$work/db$number.log" 2>&1
    ) &
    eventually 30 pgrep --parent $! --exact systemd-nspawn
    nspawn=$(pgrep --parent $!)
    cleanups+=("kill $nspawn; wait $!")
    eventually 30 pgrep --parent "$nspawn" --exact systemd
    leaders[number]=$(pgrep --parent "$nspawn" --exact systemd)
done

on() { nsenter --target "${leaders[$1]}" --all env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin "${@:2}"; }
cleanups+=("[ \$status -eq 0 ] || on 1 journalctl --no-pager --lines 20 --unit ddbnode >&2")
sql() { on "$1" mariadb --ssl -h "db$2" -u admin "-p$(on 1 cat /etc/ddbnode/admin.password)" -Ne "$3"; }
token_in() { grep -o 'ddb1:[^ ]*'; }
for number in 1 2 3 4 5; do eventually 60 on $number systemctl is-active multi-user.target; done

say "init and join"
token=$(on 1 ddbnode init --listen db1:7001 --memory 1G | token_in)
on 2 ddbnode join "$token" --listen db2:7001 --memory 1G
on 3 ddbnode join "$token" --listen db3:7001 --memory 1G --data /srv/ddbnode
eventually 30 on 3 ddbnode status
sql 2 3 'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT INTO shop.t VALUES (1)'
expect TLS_ sql 3 1 "SHOW STATUS LIKE 'Ssl_cipher'"
expect 'slave: ' on 2 systemctl show --property StatusText ddbnode
expect ddbnode on 2 ps -o user= -C mariadbd
expect enabled on 3 systemctl is-enabled ddbnode
for file in man/man1/ddbnode-join.1.gz bash-completion/completions/ddbnode; do on 1 test -s "/usr/share/$file"; done

say "a gateway serves localhost"
on 4 ddbnode join "$(on 2 ddbnode token create --gateway | grep -o 'ddb2:[^ ]*')" --gateway
through_gateway() { on 4 runuser -u nobody -- mariadb -h "$1" -u admin "-p$(on 1 cat /etc/ddbnode/admin.password)" -Ne 'SELECT COUNT(*) FROM shop.t'; }
for host in localhost 127.0.0.1; do expect 1 through_gateway $host; done
expect 'forwards to the master' on 4 ddbnode status
expect 10.77.0.4 on 1 ddbnode status
expect 'systemctl restart ddbnode' on 4 dpkg -i /root/ddbnode.deb
on 4 sh -c 'dpkg --purge ddbnode && systemctl --quiet is-enabled ddbnode'
# A boot empties /run.
on 4 sh -c 'systemctl stop ddbnode && rm -r /run/mysqld && systemctl start ddbnode'
expect 1 through_gateway localhost

say "commands find this machine's node"
expect 'node.json: ok' on 1 ddbnode check-config
expect pong on 1 ddbnode console -e .ping
on 1 sh -c 'rm -f /bin/kill && systemctl reload ddbnode'
eventually 30 on 1 sh -c 'ddbnode history | grep "reloaded its configuration"'

say "switchover, upgrade and rolling restart"
on 3 ddbnode switchover --to db2 --yes
for number in 1 2 3; do expect 'ddbnode restart --rolling' on $number dpkg -i /root/next.deb; done
expect deleted on 1 sh -c 'readlink /proc/"$(systemctl show --value --property MainPID ddbnode)"/exe'
on 1 ddbnode restart --rolling --yes
expect success on 1 systemctl show --property Result ddbnode
[ "$(on 1 sh -c 'readlink /proc/"$(systemctl show --value --property MainPID ddbnode)"/exe')" = /usr/bin/ddbnode ] || fail "the old program still runs"

say "the watchdog ends a node that hangs"
on 3 sh -c 'mkdir -p /run/systemd/system/ddbnode.service.d && printf "[Service]\nWatchdogSec=8\n" >/run/systemd/system/ddbnode.service.d/test.conf'
on 3 sh -c 'systemctl daemon-reload && systemctl restart ddbnode'
eventually 90 on 3 ddbnode status
on 3 systemctl kill --kill-who=main --signal=STOP ddbnode
eventually 60 on 3 sh -c 'journalctl --unit ddbnode | grep "Watchdog timeout"'
eventually 180 on 3 ddbnode status

say "backups, a larger buffer pool, rotations, a new machine and a second site, under a writer"
sql 1 1 'CREATE TABLE shop.log (id INT PRIMARY KEY)'
write() { for ((id = 1; id < 50000; id++)); do [ ! -e "$work/stop" ] || break; echo "INSERT INTO shop.log VALUES ($id);"; echo $id >"$work/count"; sleep 0.05; done; }
write | on 4 mariadb -u admin "-p$(on 1 cat /etc/ddbnode/admin.password)" >"$work/writer.log" 2>&1 &
writer=$!
cleanups+=("touch $work/stop")
refused() { local output; if output=$("${@:2}" 2>&1) || [[ $output != *"$1"* ]]; then fail "this was not refused with '$1': ${*:2}"$'\n'"$output"; fi; }
refused 'chown ddbnode:' on 1 ddbnode backup enable --repository /mnt/backup
on 1 chown ddbnode: /mnt/backup /backup
# Each machine has a directory of its own at this path, as if the share were not mounted.
for number in 1 2 3; do on $number install -d -o ddbnode /mnt/local; done
refused 'mount the same share' on 1 ddbnode backup enable --repository /mnt/local
refused 'ddbnode backup allow' on 1 ddbnode backup enable --repository /backup
for number in 1 2 3; do for path in /backup /missing/share; do on $number ddbnode backup allow $path; done; done
on 1 ddbnode config set database.options.innodb_buffer_pool_size 1000T
refused withdrawn on 1 ddbnode restart --rolling --yes
expect 'A restart is needed' on 1 ddbnode config set database.options.innodb_buffer_pool_size 320M
on 1 ddbnode restart --rolling --yes
expect $((320 << 20)) sql 1 2 'SELECT @@innodb_buffer_pool_size'
expect 'Backups are on' on 1 ddbnode backup enable --repository /backup --key-file /root/backup.key
expect 'Backups are on' on 2 ddbnode backup enable --repository /mnt/backup
secret=$(on 3 cat /etc/ddbnode/secret)
expect '"not_configured":[]' on 1 ddbnode rotate secret --json --yes
[ "$(on 3 cat /etc/ddbnode/secret)" != "$secret" ] || fail "the secret is unchanged"
on 1 ddbnode rotate certificates --yes

on 1 ddbnode remove 2 --yes
on 2 sh -c 'systemctl stop ddbnode && rm -r /var/lib/ddbnode /etc/ddbnode'
on 2 ddbnode join "$(on 3 ddbnode token create | token_in)" --listen db2:7001 --memory 1G
eventually 30 on 2 ddbnode status
on 2 ddbnode switchover --to db2 --yes
on 2 ddbnode backup create
expect 'No problem' on 1 ddbnode doctor
expect 2 sql 1 2 'INSERT INTO shop.t VALUES (2); SELECT COUNT(*) FROM shop.t'

expect 'If site b is lost, writes go on' on 5 ddbnode join "$(on 3 ddbnode token create | token_in)" --listen db5:7001 --memory 1G --site b --no-vote
on 1 ddbnode switchover --site b --yes
on 5 ddbnode switchover --site default --yes
on 5 ddbnode vote db5 off --yes
eventually 30 on 5 ddbnode config diff
touch "$work/stop"
wait $writer || fail "the writer has seen an error"
expect "$(<"$work/count")" sql 1 2 'SELECT COUNT(*) FROM shop.log'
on 2 ddbnode verify /var/lib/ddbnode
expect 2 through_gateway localhost
on 1 ddbnode remove db5 --yes
on 5 systemctl disable --now ddbnode

say "a destroyed cluster comes back with one command a machine"
password=$(on 1 cat /etc/ddbnode/admin.password)
for number in 1 2 3; do
    on $number systemctl kill --signal=KILL ddbnode
    on $number sh -c 'systemctl disable --now ddbnode; rm -rf /var/lib/ddbnode /srv/ddbnode /etc/ddbnode /etc/systemd/system/ddbnode.service.d /run/systemd/system/ddbnode.service.d'
    on $number systemctl daemon-reload
done
token=$(on 1 ddbnode init --listen db1:7001 --memory 1G --restore --repository /mnt/backup --key-file /root/backup.key | token_in)
for number in 2 3; do on $number ddbnode join "$token" --listen "db$number:7001" --memory 1G; done
on 1 sh -c "umask 077 && echo $password >/etc/ddbnode/admin.password"
expect 2 sql 2 3 'SELECT COUNT(*) FROM shop.t'
on 3 ddbnode switchover --to 3 --yes
eventually 90 on 3 sh -c 'ddbnode status >/tmp/status && grep "The last drill was" /tmp/status'

say "removal keeps the data"
expect 'were kept' on 1 dpkg --purge ddbnode
if on 1 pgrep ddbnode || on 1 pgrep mariadbd; then fail "the node still runs"; fi
on 1 dpkg -i /root/ddbnode.deb >/dev/null
on 1 systemctl enable --now ddbnode
eventually 90 on 1 ddbnode status
expect 2 sql 1 1 'SELECT COUNT(*) FROM shop.t'
