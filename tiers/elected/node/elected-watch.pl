#!/usr/bin/perl
# elected-watch.pl COMMAND…: runs it when the load balancer that has VIP has answered the pings of all OTHERS for PATIENCE seconds, and none
# of this machine's. Variables are its unit's; see elected.ts.
#
# Whoever has had an answer tells the others so by a ping too, which every firewall of ours lets through. Rounds are counted, not seconds:
# a machine that was held up has missed nothing. Modules of perl-base alone.
use strict;
use Socket qw(AF_INET SOCK_RAW IPPROTO_ICMP MSG_DONTWAIT inet_aton inet_ntoa pack_sockaddr_in);

my $ROUND = 0.1;  # seconds
my $AGAIN = 10;   # after COMMAND has failed
my $MOST = 1000;  # packets of a round
my ($REPLY, $REQUEST) = (0, 8);
my ($ASKS, $REACHED) = ("ha-cluster asks?", "ha-cluster heard"); # of even length, for the checksum
my @BALANCERS = split(/,/, $ENV{BALANCERS});
my @OTHERS = split(/,/, $ENV{OTHERS});

socket(my $icmp, AF_INET, SOCK_RAW, IPPROTO_ICMP) or die "no raw socket: $!\n";

# RFC 792; the checksum is RFC 1071's.
sub ping {
    my ($text, @addresses) = @_;
    my $packet = pack("C2 n3 a*", $REQUEST, 0, 0, $$ & 0xffff, 0, $text);
    substr($packet, 2, 2) = pack("n", -unpack("%32n*", $packet) % 0xffff);
    send($icmp, $packet, MSG_DONTWAIT, pack_sockaddr_in(0, inet_aton($_))) for @addresses;
}

# What has come since the last time, as keys "SENDER TYPE TEXT".
sub heard {
    my %heard;
    for (1 .. $MOST) {
        defined(recv($icmp, my $packet, 128, MSG_DONTWAIT)) or last;
        my $message = substr($packet, (ord($packet) & 15) * 4);
        $heard{ join(" ", inet_ntoa(substr($packet, 12, 4)), ord($message), substr($message, 8)) } = 1;
    }
    return %heard;
}

# haproxy comes from its machine's own address, which has the same hardware address as the VIP.
sub holder {
    open(my $table, "<", "/proc/net/arp") or die "no ARP table: $!\n";
    my %hardware = map { $_->[2] eq "0x0" ? () : @$_[0, 3] } map { [split] } <$table>;
    return $hardware{ $ENV{VIP} } ? grep { $hardware{$_} eq $hardware{ $ENV{VIP} } } @BALANCERS : ();
}

$| = 1;
my (%missed, $said); # by peer: rounds in which it had an answer, since this machine's last
my $inode = (stat($0))[1];
# systemd starts the one of other scripts.
while ((stat($0))[1] == $inode) {
    my ($holder) = holder();
    ping($ASKS, $ENV{VIP}, $holder // @BALANCERS);
    select(undef, undef, undef, $ROUND);
    my %heard = heard();
    if ($heard{"$holder $REPLY $ASKS"}) {
        print "reaches the load balancer again, $holder\n" if $said;
        ($said, %missed) = ();
        ping($REACHED, @OTHERS);
        next;
    }
    $missed{$_}++ for grep { $heard{"$_ $REQUEST $REACHED"} } @OTHERS;
    next if !@OTHERS || grep { $missed{$_} * $ROUND < $ENV{PATIENCE} } @OTHERS;
    print "<4>the others reach the load balancer that has $ENV{VIP}, and this machine does not\n" if !$said++;
    system(@ARGV) == 0 or sleep($AGAIN);
    %missed = ();
}
