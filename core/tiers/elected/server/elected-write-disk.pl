#!/usr/bin/perl
# elected-write-disk.pl FOLDER: for each line of standard input, writes a block to that folder's disk and then repeats
# the line. It answers after a failed write too, because a full disk is not a hung one.
use strict;
use Fcntl qw(O_CREAT O_DSYNC O_EXCL O_WRONLY);

my $PATH = "$ARGV[0]/ha-cluster-disk-check.$$";

$| = 1;
my ($file, $is_open);
while (my $line = <STDIN>) {
    # The folder may not exist before the daemon's first start.
    $is_open ||= sysopen($file, $PATH, O_WRONLY | O_CREAT | O_EXCL | O_DSYNC, 0600) && unlink($PATH);
    sysseek($file, 0, 0);
    syswrite($file, "\0" x 4096);
    print $line;
}
