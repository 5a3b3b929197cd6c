#!/bin/sh
# Finds tables without a primary key, for `ha-cluster import` and `ha-cluster verify`. Galera nodes may scan such a table
# once for every replicated row, and flow control pauses all writes meanwhile.
set -eu

# The column is invisible, so that SELECT * and INSERT without a column list keep working.
# shellcheck disable=SC2034 # used by import-galera.sh
GALERA_ADD_PRIMARY_KEY_SQL='@GALERA_ADD_PRIMARY_KEY_SQL@'

# galera_missing_primary_keys_query CONDITION: prints SQL that lists the quoted table names, in the databases whose name
# satisfies CONDITION. MariaDB also reports a unique key on NOT NULL columns as PRI, because it serves as the primary key.
galera_missing_primary_keys_query() {
    local name="CONCAT('\`', REPLACE(table_schema, '\`', '\`\`'), '\`.\`', REPLACE(table_name, '\`', '\`\`'), '\`') COLLATE utf8mb3_bin"
    echo "SELECT $name FROM information_schema.tables WHERE table_schema $1 AND engine = 'InnoDB' AND table_type <> 'SEQUENCE'
        EXCEPT SELECT $name FROM information_schema.columns WHERE table_schema $1 AND column_key = 'PRI' ORDER BY 1"
}
