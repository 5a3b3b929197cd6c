#!/usr/bin/perl
# break-tie.pl INTERFACE SECONDS: beside a keepalived that hands over. Where two others take over at once, has the winner tell the network again.
#
# Backups of one priority, as hand-made files often have them, become master in the same millisecond. One yields at once, but if its
# gratuitous ARP was the last, neighbours send to it until the winner repeats its own: after 5 s (garp_master_delay). A master also does so
# when it hears a lower priority (garp_lower_priority_repeat): so this machine's last adverts are sent again, as they were, for a second.
#
# Ends a second after another one has taken over, or after SECONDS. Prints the two of a tie. IPv4 alone; needs root.
use strict;
use Socket;

my ($interface, $seconds) = @ARGV;
my ($AF_PACKET, $ETH_P_ALL, $PACKET_OUTGOING, $SO_ATTACH_FILTER, $SIOCGIFINDEX) = (17, 3, 4, 26, 0x8933); # packet(7), netdevice(7)
my ($ROUNDS, $PAUSE) = (10, 0.1);

# "ip proto 112" in the kernel's filter: all traffic of the clients passes here, too.
my $filter = pack("(SCCL)*", 0x28, 0, 0, 12, 0x15, 0, 3, 0x0800, 0x30, 0, 0, 23, 0x15, 0, 1, 112, 6, 0, 0, 2048, 6, 0, 0, 0);
socket(my $socket, $AF_PACKET, SOCK_RAW, 0) or die "cannot open a packet socket: $!\n";
setsockopt($socket, SOL_SOCKET, $SO_ATTACH_FILTER, pack("S x![P] P", length($filter) / 8, $filter)) or die "cannot attach the packet filter: $!\n";
my $request = pack("a16x24", $interface);
ioctl($socket, $SIOCGIFINDEX, $request) or die "no interface $interface\n";
bind($socket, pack("SnlSCCx8", $AF_PACKET, $ETH_P_ALL, unpack("x16l", $request), 0, 0, 0)) or die "cannot listen on $interface: $!\n";

my %own;    # by VRID: {priority, frames by their destination}
my %others; # by VRID: the priority of each who has sent it

sub hear {
    my $from = recv($socket, my $frame, 2048, shift) // return;
    my ($length, $source, $destination) = unpack("x14 C x11 a4 a4", $frame);
    my (undef, $id, $priority) = unpack("C3", substr($frame, 14 + ($length & 15) * 4));
    if ((unpack("SnlSC", $from))[4] == $PACKET_OUTGOING) {
        $own{$id}{priority} = $priority;
        $own{$id}{frames}{$destination} = $frame;
    } elsif ($own{$id} && $priority > $own{$id}{priority}) {
        $others{$id}{ inet_ntoa($source) } = $priority;
    }
    return 1;
}

sub ties { grep { keys %{ $others{$_} } > 1 } keys %others }

$SIG{ALRM} = sub { exit 0 };
alarm($seconds);
hear(0) // die "cannot receive VRRP advertisements on $interface: $!\n" until %others;
for (1 .. $ROUNDS) {
    select(undef, undef, undef, $PAUSE);
    1 while hear(MSG_DONTWAIT);
    for my $id (ties()) {
        # It has its priority back, and would make the winner yield.
        next if grep { $_ <= $own{$id}{priority} } values %{ $others{$id} };
        send($socket, $_, 0) for values %{ $own{$id}{frames} };
    }
}
print join(" and ", sort keys %{ $others{$_} }), "\n" for ties();
