# shellcheck shell=bash disable=SC2154
# The time of web pages through a gateway, beside Galera behind HAProxy, on the machines of network.sh.

# prepared_page_ms <side>
prepared_page_ms() { "${on[@]}" php "$root/Tests/Benchmarks/Scripts/page.php" "$(port_of "$1")" "$password" "$seconds"; }

start_wordpress() {
    local folder=$work/wordpress/usr/share/wordpress name=$1-wordpress
    [ -d "$folder" ] || unpack_packages "$work/wordpress" wordpress wordpress-theme-twentytwentythree
    cp --remove-destination "$root/Tests/Compatibility/Drivers/applications/wordpress.php" "$folder/wp-config.php"
    choose_port "$name"
    ask_port "$1" 'CREATE DATABASE wordpress'
    DB_NAME=wordpress DB_USER=bench DB_PASSWORD=$password DB_HOST=127.0.0.1:$(port_of "$1") \
        harness spawn "$name" php -S "127.0.0.1:$(port_of "$name")" -t "$folder"
    await_command "$name" wordpress_get "$1" wp-admin/install.php
    wordpress_get "$1" 'wp-admin/install.php?step=2' \
        -d "weblog_title=Shop&admin_email=bench@example.com&user_name=bench&admin_password=$password&admin_password2=$password" >/dev/null
}

# wordpress_get <side> <path> <option of curl>...
wordpress_get() { "${on[@]}" curl -fsS --noproxy '*' --max-time 60 "${@:3}" "http://127.0.0.1:$(port_of "$1-wordpress")/$2"; }

# wordpress_page_ms <side>: the front page of a new blog.
wordpress_page_ms() {
    local until=$((SECONDS + seconds))
    runs "$1-wordpress" || start_wordpress "$1"
    [[ $(wordpress_get "$1" '') == *'Hello world!'* ]] || fail "WordPress has no front page at $1"
    until
        wordpress_get "$1" '' --output /dev/null --write-out '%{time_total}\n'
        [ $SECONDS -ge $until ]
    do :; done | awk '{ sum += $1 } END { print sum * 1000 / NR }'
}

# compare_page <prepared|wordpress> <description>
compare_page() {
    local name=network-page-$1 pair side
    need_network
    kill -USR2 "$(pid_of network)"
    note row "$name" "$2, 1 ms apart, through a gateway" 'Galera behind HAProxy' ms lower 1.0
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        for side in ddbnode:apart-gateway against:apart-proxy; do
            note value "$name" "${side%:*}" "$pair" "$(beside "${side#*:}" "$1_page_ms" "${side#*:}")"
        done
    done
}

compare_page_prepared() { compare_page prepared 'a PHP page with a login, a SET and ten prepared reads'; }
compare_page_wordpress() { compare_page wordpress "WordPress's front page"; }
