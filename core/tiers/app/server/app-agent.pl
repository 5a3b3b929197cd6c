#!/usr/bin/perl
# app-agent.pl ADDRESS PORT: answers haproxy's agent checks, and reads nothing. Modules of perl-base alone.
use strict;
use IO::Socket::INET;

my $LEAVING = "/run/ha-cluster/leaving"; # see leaving.sh
my $CATCHING_UP = "/run/ha-cluster/catching-up"; # see catch-up.sh
my $CURRENT = "/srv/app/current";
my $listener = IO::Socket::INET->new(LocalAddr => $ARGV[0], LocalPort => $ARGV[1], Listen => 128, ReuseAddr => 1)
    or die "cannot listen on port $ARGV[1] of $ARGV[0]: $!\n";

sub read_lines {
    open(my $file, "<", shift) or return;
    chomp(my @lines = <$file>);
    return @lines;
}

# Tells a server of this group about the last rollout and the scheduled jobs; see catch-up.sh and job-election.sh.
sub report_to_peer {
    my ($client) = @_;
    return "" unless grep { $_ eq $client } read_lines("/etc/ha-cluster/neighbours");
    my $report = "peer\n";
    $report .= "rollout $_\n" for read_lines("/var/lib/ha-cluster/last-rollout");
    # Read the markers first, so that a run that ends in between still appears as started.
    for (glob("/run/app-jobs/*/*")) { $report .= "$2 $1\n" if m{([^/]+)/([^/]+)$} }
    for my $path (glob("/var/lib/ha-cluster/jobs/*/started")) {
        my ($job) = $path =~ m{([^/]+)/started$};
        $report .= "started $job $_\n" for read_lines($path);
    }
    return $report;
}

# Tells outliers.pl the release, and the seconds since the switch to it. job-election.sh expects a response that is not
# for a peer to end with the weight, and not to contain "peer", so the name is in hexadecimal.
sub report_release {
    my ($weight) = @_;
    my $name = readlink($CURRENT) // return "";
    return sprintf("release %s %d\n%s", unpack("H*", $name), time - (lstat $CURRENT)[9], $weight);
}

$SIG{PIPE} = "IGNORE";
my $inode = (stat($0))[1];
# systemd starts the one of other scripts.
while ((stat($0))[1] == $inode) {
    my $asker = $listener->accept or next;
    # By weights, as "ready" would end an operator's drain too (haproxy's configuration manual, agent-check).
    my $weight = -e $LEAVING || -e $CATCHING_UP ? "0%\n" : "100%\n";
    syswrite($asker, $weight . (report_to_peer($asker->peerhost) || report_release($weight)));
}
