#!/usr/bin/perl
# tickle-connections.pl [VIP]: makes each of this server's connections to the internal VIP send an ACK every few seconds.
#
# A client that waits for a result sends nothing, so it never learns that its load balancer is gone. The ACK is harmless
# while a load balancer has the connection, and one that has taken over answers it with a reset. TCP keepalive would do
# the same, but many drivers leave it off, and its sysctl would also reset outbound connections after a handover.
#
# The kernel sends that ACK when it gets a segment outside the window (RFC 9293, section 3.10.7.4), a "tickle ACK".
use strict;
use warnings;
use Socket;

my $INTERVAL_SECONDS = 3;
my ($TCP, $RAW_IP, $ACK) = (6, 255, 0x10);

sub tickle_packet {
    my ($from, $from_port, $to, $to_port) = @_;
    my $segment = pack("nnNNCCnnn", $from_port, $to_port, 0, 0, 5 << 4, $ACK, 0, 0, 0);
    my $sum = unpack("%32n*", pack("a4a4nn", $from, $to, $TCP, length $segment) . $segment);
    $sum = ($sum & 0xffff) + ($sum >> 16) while $sum > 0xffff;
    substr($segment, 16, 2) = pack("n", ~$sum & 0xffff);
    return pack("CCnnnCCna4a4", 0x45, 0, 0, 0, 0, 64, $TCP, 0, $from, $to) . $segment;
}

# Without an argument, the internal VIP is this server's default gateway.
sub find_vip {
    return inet_aton($ARGV[0]) if @ARGV;
    open(my $routes, "<", "/proc/net/route") or return;
    my ($gateway) = map { /^\S+\t00000000\t(\w{8})\t/ } <$routes> or return;
    return pack("L", hex $gateway);
}

socket(my $socket, AF_INET, SOCK_RAW, $RAW_IP) or die "cannot open a raw socket: $!\n";
while (1) {
    sleep $INTERVAL_SECONDS;
    my $vip = find_vip() // next;
    open(my $connections, "-|", qw(ss -Htn state established dst), inet_ntoa($vip)) or die "cannot run ss: $!\n";
    for (<$connections>) {
        # Java's sockets are IPv6 sockets, whose addresses look like [::ffff:198.51.100.1].
        my ($own, $own_port, $vip_port) = /(\d+\.\d+\.\d+\.\d+)\]?(?:%\S+)?:(\d+)\s+\S+:(\d+)\s*$/ or next;
        my $to = inet_aton($own);
        send($socket, tickle_packet($vip, $vip_port, $to, $own_port), 0, pack_sockaddr_in(0, $to));
    }
}
