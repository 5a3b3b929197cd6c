#!/usr/bin/perl
# read-agent.pl ADDRESS PORT SOURCE_ADDRESS: prints the response of a peer's app-agent.pl. Exits with 1 if there is none.
use strict;
use IO::Socket::INET;

my ($address, $port, $source) = @ARGV;
my $socket = IO::Socket::INET->new(PeerAddr => $address, PeerPort => $port, LocalAddr => $source, Timeout => 4) or exit 1;

# The peer's kernel accepted the connection, so allow more time in case the peer is only overloaded.
$SIG{ALRM} = sub { exit 1 };
alarm(15);
my @lines = <$socket> or exit 1;
print @lines;
