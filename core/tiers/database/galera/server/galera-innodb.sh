#!/bin/sh
# Filter that changes the storage engine to InnoDB in the output of SHOW CREATE TABLE or mariadb-dump. No row matches
# these patterns, because line breaks in values are escaped.
set -eu

LC_ALL=C exec sed -E '/^(\) ENGINE=|[ (]PARTITION .* ENGINE = |CREATE SEQUENCE )/ {
    s/ ENGINE( ?= ?)(MyISAM|Aria|MEMORY|ARCHIVE|CSV)\b/ ENGINE\1InnoDB/
    s/ (ROW_FORMAT=(FIXED|PAGE)|PAGE_CHECKSUM=[01]|TRANSACTIONAL=[01])\b//g
}'
