#!/usr/bin/perl
# Filter that removes the values of virtual columns from the output of mariadb-dump, before its rows are checksummed.
# Only dumps of earlier releases have them. MariaDB computes those values on every read, so they differ between two dumps
# if they use a function such as NOW().
use strict;
use warnings;

my (@columns, %is_virtual, @stored_indexes);
my $name = qr/(?:`[^`]*`)+/;
while (<STDIN>) {
    if (/^CREATE TABLE /) {
        @columns = %is_virtual = ();
    } elsif (/^  ($name) /) {
        push @columns, $1;
        $is_virtual{ $columns[-1] } = 1 if / GENERATED ALWAYS AS \(.*\) VIRTUAL\b/;
    } elsif (%is_virtual) {
        if (s/^(INSERT INTO $name (\(.*?`\) )?VALUES ?)//) {
            print $1;
            my @inserted = defined $2 ? "$2" =~ /$name/g : @columns;
            @stored_indexes = grep { !$is_virtual{ $inserted[$_] } } 0 .. $#inserted;
        }
        if (my ($row) = /^\((.*)\)[,;]$/) {
            # Encode escaped characters, so that every remaining quote starts or ends a string.
            $row =~ s/\\(.)/sprintf '\\%02x', ord $1/ge;
            my @values = "$row," =~ /([^,']*(?:'[^']*')*),/g;
            $_ = '(' . join(',', grep { defined } @values[@stored_indexes]) . "),\n";
        }
    }
    print;
}
