#!/usr/bin/perl
# app-agent.pl ADDRESS PORT: answers haproxy's agent checks, and reads nothing. Modules of perl-base alone.
use strict;
use IO::Socket::INET;

my $LEAVING = "/run/ha-cluster/leaving"; # see leaving.sh
my $listener = IO::Socket::INET->new(LocalAddr => $ARGV[0], LocalPort => $ARGV[1], Listen => 128, ReuseAddr => 1)
    or die "cannot listen on port $ARGV[1] of $ARGV[0]: $!\n";

$SIG{PIPE} = "IGNORE";
my $inode = (stat($0))[1];
# systemd starts the one of other scripts.
while ((stat($0))[1] == $inode) {
    accept(my $asker, $listener) or next;
    # By weights, as "ready" would end an operator's drain too (haproxy's configuration manual, agent-check).
    syswrite($asker, -e $LEAVING ? "0%\n" : "100%\n");
}
