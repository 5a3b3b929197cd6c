#!/bin/sh
# Sizes PostgreSQL for this server's memory, and turns on the log of slow queries.
#
#   postgresql-defaults.sh start     writes the defaults before Patroni starts, so a resized server adapts
#   postgresql-defaults.sh apply     gives a running PostgreSQL the defaults that need no restart
#   postgresql-defaults.sh check     fails if "apply" would change something
#   postgresql-defaults.sh pending   prints the change that waits for a restart, if there is one
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/database-sizes.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-parameters.sh"

# Patroni's postgresql.conf begins by including postgresql.base.conf, which includes this file. So every other source of
# settings overrides it, and its values don't reach other servers in a copy of the data directory.
DEFAULTS_FILE=/run/postgresql-defaults.conf
INCLUDE_LINE="include_if_exists '$DEFAULTS_FILE'"
DEFAULT_MAX_CONNECTIONS='@DEFAULT_MAX_CONNECTIONS@'
MEMORY_MIB=$(sizes_memory_mib)
SHARED_BUFFERS_MIB=$(sizes_clamp $((MEMORY_MIB / 4 / 32 * 32)) 128 "$MEMORY_MIB")

read_stack_parameter() { sed -n "s/^$1 = '\(.*\)'\$/\1/p" "$PG_PARAMETERS_FILE" 2>/dev/null || :; }

# Patroni doesn't write a parameter that already has the wanted value, so a default would override it.
print_dynamic_defaults() {
    local connections name value
    connections=$(read_stack_parameter max_connections)
    while read -r name value; do [ -n "$(read_stack_parameter "$name")" ] || printf "%s = '%s'\n" "$name" "$value"; done <<END
effective_cache_size $((MEMORY_MIB * 3 / 4))MB
maintenance_work_mem $(sizes_clamp $((MEMORY_MIB / 16)) 64 1024)MB
work_mem $(sizes_clamp $((MEMORY_MIB / 4 / ${connections:-$DEFAULT_MAX_CONNECTIONS})) 4 64)MB
log_min_duration_statement $(pg_fact SLOW_QUERY_TIME | grep . || echo -1)
log_parameter_max_length 0
log_line_prefix %m [%p] %q%u@%d\\040
END
}

is_shared_buffers_overridden() { grep -qs '^shared_buffers ' "$PG_DATA/postgresql.conf" "$PG_DATA/postgresql.auto.conf"; }

# print_defaults start|running: a running server keeps its shared_buffers. Otherwise Patroni would flag a pending restart,
# which the next change of database.settings would carry out.
print_defaults() {
    if [ "$1" = start ] || is_shared_buffers_overridden; then
        echo "shared_buffers = ${SHARED_BUFFERS_MIB}MB"
    else
        grep -s '^shared_buffers ' $DEFAULTS_FILE || :
    fi
    print_dynamic_defaults
}

is_included() { grep -qsxF "$INCLUDE_LINE" "$PG_DATA/postgresql.base.conf"; }

# Patroni renames postgresql.conf if it finds no postgresql.base.conf.
write_defaults() {
    local config
    (umask 022 && print_defaults "$1" >$DEFAULTS_FILE.new)
    mv $DEFAULTS_FILE.new $DEFAULTS_FILE
    config=$PG_DATA/postgresql.base.conf
    [ -e "$config" ] || config=$PG_DATA/postgresql.conf
    [ ! -e "$config" ] || grep -qxF "$INCLUDE_LINE" "$config" || printf '\n%s\n' "$INCLUDE_LINE" | runuser -u postgres -- tee -a "$config" >/dev/null
}

are_defaults_applied() { is_included && print_defaults running | cmp -s - $DEFAULTS_FILE; }

print_pending_change() {
    ! is_shared_buffers_overridden && [ -z "$(read_stack_parameter shared_buffers)" ] || return 0
    pg_value "$(pg_fact NODE)" "SELECT format('shared_buffers changes from %s to $SHARED_BUFFERS_MIB MiB', mib)
        FROM div(pg_size_bytes(current_setting('shared_buffers')), 1048576) mib WHERE mib <> $SHARED_BUFFERS_MIB" || :
}

case ${1-} in
start) write_defaults start ;;
apply) are_defaults_applied || { write_defaults running && pg_reload; } ;;
check) are_defaults_applied ;;
pending) print_pending_change ;;
*) fail "usage: postgresql-defaults.sh start|apply|check|pending" ;;
esac
