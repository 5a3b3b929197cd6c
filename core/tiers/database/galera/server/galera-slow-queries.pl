#!/usr/bin/perl
# galera-slow-queries.pl FILE: moves MariaDB's slow query log to the journal, one line per query. MariaDB can write that
# log only to a file or a table, and limits the size of neither. For galera-slow-queries.service.
use strict;

my $MAX_BYTES_PER_SECOND = 1 << 20;
my $MAX_QUERY_LENGTH = 8000;
my ($path) = @ARGV;
$| = 1;

# Returns the start of the file, and empties it. MariaDB appends, so it needn't reopen the file.
sub take_log {
    open(my $log, "+<", $path) or return "";
    sysread($log, my $text, $MAX_BYTES_PER_SECOND) or return "";
    my $skipped = (-s $log) - length $text;
    truncate($log, 0) or die "Cannot empty $path: $!\n";
    print "Skipped $skipped bytes of the slow query log, which grows too fast\n" if $skipped > 0;
    return $text;
}

sub print_query {
    my ($entry) = @_;
    # Replicated statements have no client address, and neither have ha-cluster's own, which use the socket.
    my ($user) = $entry =~ /\A# User\@Host: (\S+?)\[\S*\] @ +\[[\d.]+\]/ or return;
    my ($header, $query) = split /^SET .*timestamp=\d+;\n/m, $entry, 2;
    my %field = $header =~ /(\w+): (\S*)/g;
    # MariaDB writes this banner whenever it opens the file.
    $query =~ s/^\S+, Version: .* started with:\n.*//ms;
    $query =~ s/\s+/ /g;
    $query =~ s/\b(IDENTIFIED (?:BY|VIA|WITH)\b|SET PASSWORD\b|PASSWORD ?\().*/$1 .../i;
    printf "duration: %.0f ms  %s@%s  rows examined: %d  %s\n",
        1000 * $field{Query_time}, $user, $field{Schema}, $field{Rows_examined}, substr($query, 0, $MAX_QUERY_LENGTH);
}

while (1) {
    print_query(s/^# Time: [\d :]+\n\z//mr) for split /^(?=# User\@Host: )/m, take_log();
    sleep 1;
}
