#!/usr/bin/perl
# galera-name-database.pl FILE…: mends copies of binary logs, so that mariadb-binlog says "use DB" before each ALTER DATABASE. That may
# leave the name out, as our dumps do, and would alter whichever was used last, or none (error 1046; MariaDB 10.11).
# The event has the name, and a flag that hides it: https://mariadb.com/kb/en/2-binlog-event-header/. Checksums are not looked at there.
#
# It also backdates the events that open and close a file. They have this node's time, while the writes that it catches up on
# after a restart keep their earlier times, so --stop-datetime would stop before those writes.
use strict;
use warnings;

my ($HEADER, $QUERY_EVENT, $SUPPRESS_USE) = (19, 2, 8);
# Stop, Rotate, Format_description, Binlog_checkpoint and Gtid_list
my %IS_FILE_EVENT = map { $_ => 1 } 3, 4, 15, 161, 163;

for my $path (@ARGV) {
    open my $log, '+<:raw', $path or die "$path: $!\n";
    my $at = 4;
    while (seek($log, $at, 0) && read($log, my $header, $HEADER) == $HEADER) {
        my ($type, $size, $flags) = unpack 'x4 C x4 V x4 v', $header;
        die "$path has no event at $at\n" if $size < $HEADER;
        if ($IS_FILE_EVENT{$type}) {
            seek $log, $at, 0;
            print {$log} pack 'V', 1;
        } elsif ($type == $QUERY_EVENT && $flags & $SUPPRESS_USE) {
            read $log, my $body, $size - $HEADER;
            if ($body =~ /\bALTER\s+(?:DATABASE|SCHEMA)\b/i) {
                seek $log, $at + $HEADER - 2, 0;
                print {$log} pack 'v', $flags & ~$SUPPRESS_USE;
            }
        }
        $at += $size;
    }
    close $log or die "$path: $!\n";
}
