#!/bin/sh
# Validates and applies database.settings and the sizes from galera-sizes.sh. Sourced by engine-galera.sh.
set -eu

MARIADB_OPTIONS_FILE=/etc/mysql/mariadb.conf.d/63-ha-cluster-settings.cnf
MARIADB_HELP=$INCOMING/mariadbd-help # the output of mariadbd --help --verbose, which ends with every option's value

# read_configured_option NAME: prints the option's value from MARIADB_HELP. Fails if there is no such option.
read_configured_option() {
    sed '1,/^-----/d' "$MARIADB_HELP" | awk -v wanted="$1" '
        { name = $1; gsub(/-/, "_", name) }
        name == wanted { sub(/^[^ ]* */, ""); print; found = 1; exit }
        END { exit !found }'
}

# Validates the new settings together with the installed option files, because options depend on each other.
# For a value that is out of range, mariadbd only prints a warning.
options_validate() {
    local path name
    validate_has_staged_file $MARIADB_OPTIONS_FILE || return 0
    for path in /etc/mysql/mariadb.conf.d/*.cnf "$VIEW$MARIADB_OPTIONS_FILE"; do
        [ "$path" = $MARIADB_OPTIONS_FILE ] || echo "!include $path"
    done >"$INCOMING/options.cnf"
    if ! mariadbd --defaults-file="$INCOMING/options.cnf" --user=mysql --help --verbose >"$MARIADB_HELP" 2>"$INCOMING/judgement" ||
        grep -qE "\[ERROR\]|option '.*(adjusted to|wasn't recognized)" "$INCOMING/judgement"; then
        validate_fail_with_output "MariaDB rejected database.settings. Correct or remove the setting that it names"
    fi
    sed -n 's/ = .*//p' "$VIEW$MARIADB_OPTIONS_FILE" | while read -r name; do
        read_configured_option "$name" >/dev/null || fail "database.settings.$name is not the full name of a MariaDB option that has a value. See: mariadbd --help --verbose"
    done
    [ $(($(read_configured_option innodb_buffer_pool_size) / 1048576)) -lt "$("$HERE/galera-sizes.sh" memory)" ] ||
        fail "database.settings.innodb_buffer_pool_size exceeds the memory of $(uname -n). Lower it, or first add memory, in a cloud with a larger database.flavor."
}

# Prints the names of the settings that this push adds, changes or removes.
list_changed_options() {
    local tree
    file_changed $MARIADB_OPTIONS_FILE || return 0
    while read -r tree; do
        cat "$tree$MARIADB_OPTIONS_FILE" $MARIADB_OPTIONS_FILE 2>/dev/null | sort | uniq -u
    done <"$INCOMING/old-trees" | sed -n 's/ = .*//p' | sort -u
}

# set_running_option NAME: gives the running MariaDB the value from its option files. Fails if that needs a restart.
set_running_option() {
    local variable="$1" value
    value=$(read_configured_option "$1") || return 1
    [ "$1" != default_time_zone ] || variable=time_zone
    [ "$1" != transaction_isolation ] || variable=tx_isolation
    case $value in
    '(No default value)') value=DEFAULT ;;
    TRUE) value="'ON'" ;;
    FALSE) value="'OFF'" ;;
    '') value="''" ;;
    *[!0-9.]*) value=$(mariadb_quote "$value") ;;
    esac
    ! has_running_value "$variable" "$value" || return 0
    # Resizing the buffer pool or the redo log can take minutes.
    echo "SET GLOBAL $variable = $value" | GALERA_SQL_SECONDS=240 galera_sql 2>/dev/null || return 1
    # Some MariaDB versions limit the buffer pool to its size at startup, and only warn about a larger value.
    [ "$1" != innodb_buffer_pool_size ] || [ "$(echo "SELECT @@$1 >= $value" | galera_sql)" = 1 ] || return 1
    log "mariadb: set $1 to $value without a restart"
}

# has_running_value VARIABLE SQL_VALUE
has_running_value() { [ "$(echo "SELECT CONCAT(@@GLOBAL.$1) = CONCAT($2)" | galera_sql 2>/dev/null)" = 1 ]; }

# Applies the options to a MariaDB that was started before this push. Only database.settings can cause a restart.
options_apply_to_running_server() {
    local sizes changed name
    sizes=$("$HERE/galera-sizes.sh" write)
    changed=$(list_changed_options)
    [ -n "$sizes$changed" ] || return 0
    mariadbd --user=mysql --help --verbose >"$MARIADB_HELP"
    for name in $sizes; do
        set_running_option "$name" || log "mariadb: the new $name takes effect at the next restart"
    done
    for name in $changed; do
        ! set_running_option "$name" || continue
        log "mariadb: changing $name needs a restart"
        galera_require_safe_restart "Cannot restart MariaDB to apply database.settings.$name"
        restart_mariadb
        return
    done
}
