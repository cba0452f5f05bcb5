# shellcheck shell=bash
# The cost of archiving. benchmark.sh sources this file, and sets $work and $pairs.

has_base_backup() { [ "$(status_field archiving backup.first_restorable)" != - ]; }

# Two clusters take turns. One has an encrypted repository on the same disk.
compare_archive() {
    local pair name order attempt
    (umask 077 && openssl rand -hex 32 >"${work:?}/backup.key")
    DDBNODE_BACKUP_REPOSITORY=$work/archiving.repository DDBNODE_BACKUP_KEY_FILE=$work/backup.key start_cluster archiving '"majority"'
    start_cluster plain '"majority"'
    for ((attempt = 0; attempt < 120; attempt++)); do has_base_backup || sleep 0.5; done
    has_base_backup || fail "the cluster took no base backup"
    for name in archiving plain; do note_driver_port $name $name-drivers; done
    note row archive 'oltp_write_only, 16 connections' 'without a repository' 1/s higher 0.95
    for ((pair = 1; pair <= ${pairs:?}; pair++)); do
        progress "archive: pair $pair of $pairs"
        order=(archiving plain)
        if ((pair % 2 == 0)); then order=(plain archiving); fi
        for name in "${order[@]}"; do
            note value archive "$([ "$name" = archiving ] && echo ddbnode || echo against)" "$pair" "$(rate_at "$name-drivers" oltp_write_only 16 --mysql-password=)"
            settle "$(node_socket "$name")" "$(node_socket "$name-slave1")" "$(node_socket "$name-slave2")"
        done
    done
    stop_and_forget {archiving,plain}{-slave1,-slave2,}
}
