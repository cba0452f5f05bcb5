#!/usr/bin/env bash
# The image's entry point. It supplies the defaults of a container, and replaces itself with the node.
set -euo pipefail

# As in the official image, a first argument that is not an option names another program.
if [ $# -gt 0 ] && [[ $1 != -* ]]; then exec "$@"; fi

is_set() { local file=$1_FILE; [ -n "${!1:-}${!file:-}" ]; }
default() { is_set "$1" || export "$1=$2"; }

# A configuration file gets no defaults, because variables would override it.
if [ -z "${DDBNODE_CONFIG:-}" ] && [[ " $* " != *" --config"* ]]; then
    default DDBNODE_DATA /var/lib/ddbnode/data
    default DDBNODE_HTTP_LISTEN 0.0.0.0:7201
    role=${DDBNODE_ROLE:-$(cat "${DDBNODE_ROLE_FILE:-/dev/null}" 2>/dev/null || true)}
    if [ "$role" = gateway ] || [[ " $* " =~ \ --role[=\ ]gateway\  ]]; then
        default DDBNODE_MYSQL_SOCKET /run/mysqld/mysqld.sock
        exec ddbnode --no-console "$@"
    fi
    if is_set DDBNODE_PEERS; then
        default DDBNODE_LISTEN 0.0.0.0:7001
    elif is_set DDBNODE_MASTER; then
        default DDBNODE_ROLE slave
    else
        default DDBNODE_ROLE master
    fi
    if ! is_set DDBNODE_PEERS && ! is_set DDBNODE_LISTEN && is_set DDBNODE_CLUSTER_SECRET; then
        default DDBNODE_LISTEN 0.0.0.0:7001
        default DDBNODE_ADVERTISE "$HOSTNAME:7001"
    fi
    if [ "$role" != witness ]; then
        default DDBNODE_AUTHENTICATION accounts
        default DDBNODE_MYSQL_MASTER_LISTEN 0.0.0.0:3306
        default DDBNODE_MYSQL_LISTEN 0.0.0.0:7101
        default DDBNODE_MYSQL_SOCKET /run/mysqld/mysqld.sock
    fi
fi
exec ddbnode --no-console "$@"
