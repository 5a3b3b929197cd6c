#!/usr/bin/perl
# galera-portable.pl DATABASE: filter that makes the output of mariadb-dump load into a database of any name, on MariaDB
# and on MySQL 8. Where the two differ, it writes a conditional comment for each: only MariaDB runs /*M!100000 … */, and
# only MySQL runs /*!80000 … */.
use strict;
use warnings;

my ($database) = @ARGV;
# MySQL refuses these modes, which don't change what a stored program computes there. Those that do, such as ORACLE,
# stay, so that the load fails instead of changing the program's results.
my $MARIADB_MODE = qr/^(?:NO_AUTO_CREATE_USER|NO_(?:FIELD|KEY|TABLE)_OPTIONS|IGNORE_BAD_TABLE_OPTIONS|TIME_ROUND_FRACTIONAL|MYSQL323|MYSQL40)$/;
my $COLLATION_KEYWORD = qr/\b(?:COLLATE[ =]+|collation_connection += )/i;
my $MARIADB_COLLATION = qr/\butf8mb4_(?:uca1400_(?:nopad_)?(?:ai_ci|as_c[is])|nopad_bin)\b/;
my $NAME = qr/(?:`[^`]*`)+|(?:"[^"]*")+/;
my $STRING = qr/'(?:[^'\\]|\\.|'')*+'/;
my $CALL = qr/\w+(\((?:$STRING|[^'()]|(?-1))*+\))/;

# choose_collation NAME OPENER: returns SQL that names the collation on MariaDB, and the closest one on MySQL.
# Conditional comments do not nest, so one that OPENER has started is interrupted.
sub choose_collation {
    my ($name, $opener) = @_;
    my $choice = "/*M!100000 $name *//*!80000 " . ($name =~ s/_(?:uca1400_)?(?:nopad_)?/_0900_/r) . ' */';
    return $opener ? "*/ $choice $opener " : $choice;
}

my ($is_in_rows, $program_opener);
while (<STDIN>) {
    $is_in_rows ||= /^INSERT INTO `/ && !defined $program_opener;
    if ($is_in_rows) {
        $is_in_rows = substr($_, -2) ne ";\n";
        next;
    }
    # The loading account takes the definer's place.
    s{^(CREATE|/\*!50013|/\*!\d+ CREATE\*/ /\*!\d+) DEFINER=$NAME(?:\@$NAME)?}{$1};
    s{^ALTER DATABASE \K`\Q$database\E` (?=CHARACTER SET )}{};
    s{^  `.* DEFAULT \(?nextval\(\K`\Q$database\E`\.}{};
    # MySQL needs parentheses around a default that is an expression, or that belongs to a TEXT or BLOB column.
    s{^  $NAME \w*(?:text|blob) [\w ]*?DEFAULT \K($STRING|-?[\d.]+)}{($1)};
    s{^  $NAME [\w(), ]*? DEFAULT \K(?!current_timestamp\()($CALL)}{($1)};

    if (my ($modes, $delimiter) = m{^/\*!50003 SET sql_mode += '(.+)' \*/ (;+)$}) {
        my $shared = join ',', grep { !/$MARIADB_MODE/ } split /,/, $modes;
        $_ = "/*!50003 SET sql_mode = '$shared' */ $delimiter\n/*M!100000 SET sql_mode = '$modes' */ $delimiter\n" if $shared ne $modes;
    }

    # The body of a trigger or an event is one conditional comment, which can span lines.
    $program_opener = '' if $_ eq "DELIMITER ;;\n";
    $program_opener = $1 if m{^/\*!\d+ CREATE\*/ .*?(/\*!\d+) (?:TRIGGER|EVENT)\b}i;
    $program_opener &&= '' if m{^/\*!50003 SET };
    undef $program_opener if $_ eq "DELIMITER ;\n";
    my $opener = m{^(/\*!\d+) } ? $1 : $program_opener;
    s/$COLLATION_KEYWORD\K($MARIADB_COLLATION)/choose_collation("$1", $opener)/ge;
} continue {
    print;
}
