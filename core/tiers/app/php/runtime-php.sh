#!/bin/sh
# Runtime hooks for PHP applications on Apache and php-fpm. Sourced by role-app-server.sh, which describes the hooks.
set -eu

PHP_OPEN_BASEDIR_ADDITIONS='@PHP_OPEN_BASEDIR_ADDITIONS@'

# Uses apache2-bin, because the apache2 package would add a second web server service.
php_packages() { printf '%s\n' apache2-bin libapache2-mod-xsendfile media-types php-fpm "$(app_database_driver php-mysql php-pgsql)" php-mbstring php-xml php-curl; }

php_config_files() {
    printf '%s\n' /etc/app/apache.conf /etc/app/apache.lua /etc/app/php-fpm.conf /etc/app/php.ini /etc/app/prepend.php \
        /etc/app/data-folders /etc/systemd/system/app-php.service
}

php_validate_config() {
    mkdir -p /run/app # the service's runtime directory, which is missing before its first start
    validate_with_command apache2 env RELEASE=/srv LISTEN_ADDRESS=127.0.0.1 LISTEN_PORT=1 SERVER_NAME=view apache2 -t -f "$VIEW/etc/app/apache.conf"
    validate_with_command php-fpm "$(php_fpm_binary)" --test --fpm-config "$VIEW/etc/app/php-fpm.conf"
    ! validate_has_staged_file /etc/app/php.ini || validate_with_command php php_validate_ini "$VIEW/etc/app/php.ini"
}

# php_validate_ini FILE: fails on a syntax error or an unknown directive, which PHP would ignore. Skips the directives
# that exist only in php-fpm.
php_validate_ini() {
    # shellcheck disable=SC2016 # PHP variables
    php -r '
        $settings = parse_ini_file($argv[1]);
        if ($settings === false) exit(1);
        $unknown = preg_grep("/^(cgi|fastcgi)\./", array_keys(array_diff_key($settings, ini_get_all())), PREG_GREP_INVERT);
        foreach ($unknown as $name) echo "phpSettings.$name: unknown directive. Correct the name, or add its extension to `packages`.\n";
        exit($unknown ? 1 : 0);' "$1"
}

# An application that logs to syslog or stderr does so in php-fpm's unit.
php_startup_errors() { recent_logs app-php | uniq; }

php_fpm_binary() { find /usr/sbin -name 'php-fpm*' | sort -V | tail -n 1; }

php_prepare_startup() { app_disable_default_service "$(basename "$(php_fpm_binary)" | sed 's/^php-fpm\(.*\)/php\1-fpm/')"; }

# php_find_in_release RELEASE_DIR NAME [EXPRESSION…]: finds files, except in the folders that the application can write
# to, where it could replace a file with a link.
php_find_in_release() {
    local release="$1" name="$2"
    shift 2
    # shellcheck disable=SC2086 # one word per argument
    find "$release/" -xdev \( ! -user root -o $APP_WRITABLE \) -prune -o -type f -name "$name" "$@"
}

# php_adapt_release_settings RELEASE_DIR
php_adapt_release_settings() {
    local directive="^[[:space:]]*open_basedir[[:space:]]*=[[:space:]]*[\"']?"
    # %{HTTPS} describes Apache's own connection and cannot be set, so the usual redirect to HTTPS would loop.
    php_find_in_release "$1" .htaccess -exec grep -qF '%{HTTPS}' {} \; -exec sed -i 's/%{HTTPS}/%{ENV:CLIENT_HTTPS}/g' {} +
    php_find_in_release "$1" .user.ini -exec grep -qE "$directive" {} \; ! -exec grep -qF "$PHP_OPEN_BASEDIR_ADDITIONS" {} \; \
        -exec sed -i -E "/=[[:space:]]*none\b/I! s#($directive)([^[:space:]\"';])#\1$PHP_OPEN_BASEDIR_ADDITIONS:\2#" {} +
}

# Warns about the .htaccess lines that Apache cannot apply, once, although the hook runs several times for a release.
php_prepare_release() {
    local release
    release=$(readlink -e "$1") && [ -e /etc/app/apache.conf ] || return 0
    [ "$release" != "$(cat "$STATE/htaccess-checked" 2>/dev/null)" ] || return 0
    echo "$release" >"$STATE/htaccess-checked"
    php_adapt_release_settings "$release" # while its writable folders still belong to root
    mkdir -p /run/app
    php_find_in_release "$release" .htaccess -print0 |
        RELEASE=$release LISTEN_ADDRESS=127.0.0.1 LISTEN_PORT=1 SERVER_NAME=view "$HERE/check-htaccess.pl" /etc/app/apache.conf
}

# Checks the release's document root and the syntax of its entry script, and prints any errors.
php_check_release() {
    local entry root
    root=$(cat /etc/ha-cluster/document-root 2>/dev/null) || :
    if [ ! -d "$CURRENT_LINK/$root" ] && [ "$(readlink "$CURRENT_LINK")" != "$SAMPLE_RELEASE" ]; then
        echo "The release has no folder $root. Correct appServers.<name>.documentRoot."
        return 1
    fi
    php_adapt_release_settings "$CURRENT_LINK"
    for entry in ${root:+"$root/index.php"} public/index.php index.php web/index.php; do
        [ -e "$CURRENT_LINK/$entry" ] || continue
        app_run_in_release_dir /usr/bin/php -l "$entry"
        return
    done
}
