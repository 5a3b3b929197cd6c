#!/bin/sh
# galera-convert.sh DATABASE TABLE: converts an unreplicated table to InnoDB. Run it on the node that has the rows.
#
# ALTER TABLE would convert each node's own copy, and leave the nodes with different rows. This script copies the local
# rows into a new InnoDB table, which is replicated. Each node's original is kept as TABLE_unreplicated.
set -eu

HERE=${0%/*}
. "$HERE/common.sh"

[ $# = 2 ] || fail "Usage: $0 DATABASE TABLE"
case $1$2 in *[\`\'\\]*) fail "Names that contain quotes or backslashes are not supported. Rename the table first." ;; esac
TABLE_SCHEMA=$1 TABLE=$2 ORIGINAL=$2_unreplicated COPY=$2_innodb

client() {
    local program
    program=$1
    shift
    "$program" --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --default-character-set=utf8mb4 "$@"
}

sql() {
    printf '%s\n' "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,STRICT_ALL_TABLES'; $1" |
        client mariadb --batch --raw --skip-column-names --binary-mode --comments --skip-print-query-on-error -- "$TABLE_SCHEMA"
}

where="table_schema = '$TABLE_SCHEMA' AND table_name = '$TABLE'"
engine=$(sql "SELECT engine FROM information_schema.tables WHERE $where AND table_type = 'BASE TABLE'")
case $engine in
MyISAM | Aria | MEMORY | ARCHIVE | CSV) ;;
'') fail "Database $TABLE_SCHEMA has no table $TABLE on $(uname -n)." ;;
InnoDB) fail "$TABLE_SCHEMA.$TABLE already is an InnoDB table on $(uname -n)." ;;
*) fail "$TABLE_SCHEMA.$TABLE uses the $engine engine, which cannot be converted." ;;
esac
columns=$(sql "SELECT GROUP_CONCAT('\`', REPLACE(column_name, '\`', '\`\`'), '\`') FROM information_schema.columns WHERE $where AND is_generated = 'NEVER'")
triggers=$(client mariadb-dump --compact --skip-lock-tables --no-data --no-create-info --triggers -- "$TABLE_SCHEMA" "$TABLE")
drop_triggers=$(sql "SELECT CONCAT('DROP TRIGGER \`', REPLACE(trigger_name, '\`', '\`\`'), '\`;') FROM information_schema.triggers
    WHERE event_object_schema = '$TABLE_SCHEMA' AND event_object_table = '$TABLE'")
definition=$(sql "SHOW CREATE TABLE \`$TABLE\`" | sed 1d | "$HERE/galera-innodb.sh")

sql "CREATE TABLE \`$COPY\` (
$definition" || fail "InnoDB does not accept the definition of $TABLE. Nothing was changed."
# After the rename, a write fails instead of going to a table that has already been copied.
if ! sql "RENAME TABLE \`$TABLE\` TO \`$ORIGINAL\`"; then
    sql "DROP TABLE \`$COPY\`"
    fail "Cannot rename $TABLE to $ORIGINAL. Nothing was changed."
fi
# A lost SSH connection must not leave the table missing.
trap '' HUP INT PIPE
if ! rows=$(sql "INSERT INTO \`$COPY\` ($columns) SELECT $columns FROM \`$ORIGINAL\`; SELECT ROW_COUNT()"); then
    sql "RENAME TABLE \`$ORIGINAL\` TO \`$TABLE\`; DROP TABLE \`$COPY\`"
    fail "Cannot copy the rows of $TABLE. The table is unchanged."
fi
sql "$drop_triggers RENAME TABLE \`$COPY\` TO \`$TABLE\`;
$triggers"
log "Converted $TABLE_SCHEMA.$TABLE to InnoDB. Its $rows rows are now on all nodes."
log "Each node keeps its original rows in $ORIGINAL. Drop that table when you no longer need it."
