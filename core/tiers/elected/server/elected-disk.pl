#!/usr/bin/perl
# elected-disk.pl UNIT FOLDER: kills a store's daemon if the disk of its FOLDER hangs, because the daemon would keep its
# role and block all writes. Variables are its unit's; see elected.ts.
#
# Each server tells the OTHERS by a ping when its disk has completed a write. Nothing is killed unless all of them do so
# and listen on PORT: a stall that all disks share must stop no server, and the others need their quorum.
use strict;
use IO::Socket::INET;
use IPC::Open2 qw(open2);
require($0 =~ s|[^/]*$|elected-pings.pl|r);

our $ROUND = 1;
my $SUSPECT_ROUNDS = 6; # without a completed write
my $EVIDENCE_ROUNDS = 3; # in a row after that, in which only this server's disk hangs
my $WRITTEN = "ha-cluster has written"; # a protocol token
my ($UNIT, $FOLDER) = @ARGV;
my @OTHERS = split(/,/, $ENV{OTHERS});

sub is_listening { IO::Socket::INET->new(PeerAddr => $_[0], PeerPort => $ENV{PORT}, Timeout => 1) }

open2(my $from_disk, my $to_disk, $0 =~ s|[^/]*$|elected-write-disk.pl|r, $FOLDER);
my ($waited, $evidence, %told_before) = (0, 0);
while (is_current()) {
    syswrite($to_disk, "\n") if !$waited;
    my (undef, $told) = round();
    vec(my $ready = "", fileno($from_disk), 1) = 1;
    if (select($ready, undef, undef, 0) > 0) {
        sysread($from_disk, my $answer, 1) or die "elected-write-disk.pl has exited\n";
        ping($WRITTEN, @OTHERS);
        ($waited, $evidence) = (0, 0);
    } elsif (++$waited >= $SUSPECT_ROUNDS) {
        # A peer's rounds are not aligned with this server's.
        my @doubtful = grep { !($told->{"$_ $WRITTEN"} || $told_before{"$_ $WRITTEN"}) || !is_listening($_) } @OTHERS;
        $evidence = @doubtful ? 0 : $evidence + 1;
        if ($evidence == $EVIDENCE_ROUNDS) {
            system("systemctl", "kill", "--signal=KILL", $UNIT);
            print "<3>Killed $UNIT, because its disk has not completed a write for $waited s, while the other servers' disks work\n";
        }
    }
    %told_before = %$told;
}
