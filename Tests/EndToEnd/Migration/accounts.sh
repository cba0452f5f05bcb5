#!/usr/bin/env bash
# Local accounts get a gateway's address only on request. Their copies are no difference for an import.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

create_source
old <<'SQL'
CREATE ROLE clerk; GRANT SELECT ON shop.visits TO clerk; GRANT SELECT (customer) ON shop.visits TO PUBLIC;
CREATE USER `o ne`@localhost IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 7; GRANT SELECT (id) ON shop.orders TO `o ne`@localhost;
GRANT clerk TO `o ne`@localhost; SET DEFAULT ROLE clerk FOR `o ne`@localhost;
CREATE USER two@localhost IDENTIFIED BY 'secret', two@'127.0.0.1' IDENTIFIED BY 'other', wide@localhost, wide@'%';
SQL
start_node 1
eventually 120 new -e 'DO 1'
import() { timeout 200 ddbnode import "$1" "$node" "${@:2}"; }
allow() { ddbnode gateway allow "$node" "$@" --address 192.0.2.7; }
import check "${from[@]}" >check.log
expect two@localhost cat check.log
! grep wide@% check.log || fail "the check names an account that matches everywhere"
import start "${from[@]}" >/dev/null
refuse 'nothing was changed' allow "o ne@localhost" two
refuse 'nothing was changed' allow wide@%
refuse 'nothing was changed' allow root@localhost
for address in '' % a:% 192.0.2 192.0.2.09 192.0.2.9:3306 0.0.0.0 0::1 ::ffff:127.0.0.8; do
    refuse 'nothing was changed' allow two@localhost --address "$address"
done
[ -z "$(stored 1 -e "SELECT User FROM mysql.user WHERE Host = '192.0.2.7'")" ] || fail "a refused command has created an account"
allow "o ne@localhost" two@127.0.0.1
# The cutover gives the copies the later changes of their originals.
old -e "ALTER USER two@'127.0.0.1' IDENTIFIED BY 'changed'; GRANT INSERT ON shop.* TO two@'127.0.0.1'"
import verify >/dev/null
import cutover --reverse --yes >/dev/null
# The node is no administrator of a role that a client has created.
new -e "CREATE ROLE own; GRANT own TO \`o ne\`@localhost"
allow "o ne@localhost"
for account in "'o ne'@localhost" "two@'127.0.0.1'"; do
    shown() { stored 1 -e "SHOW CREATE USER $1; SHOW GRANTS FOR $1" | sed -E 's/@.(localhost|[0-9.]+).//' | sort; }
    diff <(shown "$account") <(shown "${account%@*}@'192.0.2.7'") || fail "the copy of $account differs"
done
import revert --yes >/dev/null
import abort --yes >/dev/null
[ -z "$(stored 1 -e "SELECT User FROM mysql.user WHERE Host = '192.0.2.7'")" ] || fail "abort has left a copy"
