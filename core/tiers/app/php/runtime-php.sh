#!/bin/sh
# Applications in PHP, under Apache and php-fpm. Sourced by roles.sh.
set -eu

# apache2 itself would bring a server of its own.
php_packages() { printf '%s\n' apache2-bin media-types php-fpm "$(app_driver php-mysql php-pgsql)" php-mbstring php-xml php-curl; }

php_settings() { printf '%s\n' /etc/app/apache.conf /etc/app/php-fpm.conf /etc/systemd/system/app-php.service; }

php_validate() {
    mkdir -p /run/app # of the service, which may not run yet
    validate_by apache2 env RELEASE=/srv LISTEN_ADDRESS=127.0.0.1 LISTEN_PORT=1 SERVER_NAME=view apache2 -t -f "$VIEW/etc/app/apache.conf"
    validate_by php-fpm "$(php_fpm)" --test --fpm-config "$VIEW/etc/app/php-fpm.conf"
}

php_fpm() { find /usr/sbin -name 'php-fpm*' | sort -V | tail -n 1; }

php_prepare() { app_rest_service "$(basename "$(php_fpm)" | sed 's/^php-fpm\(.*\)/php\1-fpm/')"; }

# php_loads: prints what is wrong.
php_loads() {
    local entry
    for entry in public/index.php index.php; do
        [ -e "$CURRENT/$entry" ] || continue
        beside_app /usr/bin/php -l "$entry"
        return
    done
}
