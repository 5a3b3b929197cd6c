#!/usr/bin/perl
# table-sums.pl LAST BEGINS ROW ENDS <dump: prints "ROWS SUM TABLE" for each table of a dump, whatever the order of its rows.
#
#   LAST    the line with which a whole dump ends; without it the exit code is 1
#   BEGINS  regular expression for the line before a table's rows, with the table's name as its group. A second
#           group names the columns of rows that have tabs between their values
#   ROW     for a line with a row, which is its group
#   ENDS    for a line after them
use strict;
use warnings;

# Not `use`: scripts are compiled on machines that have no more of Perl yet than every Debian has.
require Digest::SHA;

my ($last, $begins, $row, $ends) = @ARGV;
($begins, $row, $ends) = map { qr/$_/s } $begins, $row, $ends;
my (%rows, %sum, $table, $whole, $has_inheritance, @order);
binmode STDIN;
while (my $line = <STDIN>) {
    chomp $line;
    $whole = $line eq $last;
    undef $table if defined $table && $line =~ $ends;
    if (!defined $table) {
        $has_inheritance ||= $line =~ /^INHERITS \(/;
        next unless ($table, my $column_list) = $line =~ $begins;

        # Loading a PostgreSQL dump moves a child table's inherited columns to the front, so sort the values by column.
        my @columns = $has_inheritance ? ($column_list // '') =~ /(?:"[^"]*")+|[^, ]+/g : ();
        @order = sort { $columns[$a] cmp $columns[$b] } 0 .. $#columns;
        $rows{$table} //= 0;
        $sum{$table}  //= 0;
    } elsif ($line =~ $row) {
        my $values = $1;
        $values = join "\t", map { $_ // '' } (split /\t/, $values, -1)[@order] if @order;
        use integer;    # wraps around
        $rows{$table}++;
        $sum{$table} += unpack 'q', Digest::SHA::sha1($values);
    }
}
exit 1 unless $whole;
printf "%d %016x %s\n", $rows{$_}, $sum{$_}, $_ for sort keys %rows;
