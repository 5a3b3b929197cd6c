#!/usr/bin/perl
# announce-drain.pl SELF PORT PEER…: a datagram to this machine and to every peer, five times a second, until it is killed. Its sender's
# address is all that counts; see drain.sh.
use strict;
use Socket;

my ($self, $port, @peers) = @ARGV;
socket(my $socket, AF_INET, SOCK_DGRAM, 0) or die "cannot open a UDP socket: $!\n";
bind($socket, pack_sockaddr_in(0, inet_aton($self)))
    or die "cannot send from $self: $!\n";
while (1) {
    send($socket, "draining", 0, pack_sockaddr_in($port, inet_aton($_))) for $self, @peers;
    select(undef, undef, undef, 0.2);
}
