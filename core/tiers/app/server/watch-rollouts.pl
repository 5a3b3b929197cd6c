#!/usr/bin/perl
# watch-rollouts.pl PORT [SECONDS]: waits until a peer reports a rollout that completed after this server's last switch,
# and prints "TIME PATH PEER" for the newest one. With SECONDS, it gives up after that time, or as soon as all peers have
# answered. See catch-up.sh.
use strict;
use IO::Select;
use IO::Socket::INET;

my ($port, $seconds) = @ARGV;

sub read_words {
    open(my $file, "<", shift) or return;
    return map { split } <$file>;
}

# Asks all peers at once, and returns the answers of those that know this server.
sub ask_agents {
    my ($source) = map { /^LISTEN_ADDRESS=(.+)/ } read_words("/etc/ha-cluster/app.env");
    my $waiting = IO::Select->new;
    my %answers;
    for my $peer (@_) {
        my $socket = IO::Socket::INET->new(PeerAddr => $peer, PeerPort => $port, LocalAddr => $source, Blocking => 0);
        $waiting->add([$socket, $peer]) if $socket;
    }
    while (my @ready = $waiting->can_read(1)) {
        for (@ready) {
            my ($socket, $peer) = @$_;
            $waiting->remove($_) unless sysread($socket, $answers{$peer}, 65536, length($answers{$peer} // ""));
        }
    }
    return map { ($answers{$_} // "") =~ /^peer$/m ? ($_, $answers{$_}) : () } keys %answers;
}

sub read_uptime { return (read_words("/proc/uptime"))[0] }

my $started = read_uptime();
while (1) {
    my @peers = read_words("/etc/ha-cluster/neighbours");
    my %answers = ask_agents(@peers);
    my ($own_time) = read_words("/var/lib/ha-cluster/last-rollout");
    my ($newest) = sort { $b->[0] <=> $a->[0] }
        map { $answers{$_} =~ m{^rollout (\d+) (releases/[A-Za-z0-9][\w.@+-]*)$}ma ? [$1, $2, $_] : () } keys %answers;
    if ($newest && $newest->[0] > ($own_time // 0)) {
        print "@$newest\n";
        exit;
    }
    my $have_all_answered = keys %answers == @peers;
    exit if $seconds && ($have_all_answered || read_uptime() - $started >= $seconds);
    # A server that was cut off has about two health checks before it gets requests again.
    select(undef, undef, undef, $have_all_answered ? 5 : 0.5);
}
