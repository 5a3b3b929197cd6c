#!/usr/bin/perl
# elected-watch.pl COMMAND…: runs it when the load balancer that has VIP has answered the pings of all OTHERS for PATIENCE seconds, and none
# of this machine's. Variables are its unit's; see elected.ts.
#
# Whoever has had an answer tells the others from whom, by a ping too, which every firewall of ours lets through: a machine that is cut off may
# not know where the VIP has gone. Rounds are counted, not seconds: one that was held up has missed nothing. Modules of perl-base alone.
use strict;
use Socket qw(AF_INET SOCK_RAW IPPROTO_ICMP MSG_DONTWAIT inet_aton inet_ntoa pack_sockaddr_in);

my $ROUND = 0.1;  # seconds
my $AGAIN = 5;    # after COMMAND, unless the way was open meanwhile
my $MOST = 1000;  # packets of a round
my ($REPLY, $REQUEST) = (0, 8);
my ($ASKS, $REACHED) = ("ha-cluster asks?", "ha-cluster has heard");
my @BALANCERS = split(/,/, $ENV{BALANCERS});
my @OTHERS = split(/,/, $ENV{OTHERS});

socket(my $icmp, AF_INET, SOCK_RAW, IPPROTO_ICMP) or die "no raw socket: $!\n";

# RFC 792; the checksum is RFC 1071's.
sub ping {
    my ($text, @addresses) = @_;
    my $packet = pack("C2 n3 a*", $REQUEST, 0, 0, $$ & 0xffff, 0, $text);
    substr($packet, 2, 2) = pack("n", -unpack("%32n*", "$packet\0") % 0xffff);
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
my (%named, %missed); # by peer: whom it has heard last, and in how many rounds since that one has answered here
my $cut;
my $inode = (stat($0))[1];
# systemd starts the one of other scripts.
while ((stat($0))[1] == $inode) {
    ping($ASKS, $ENV{VIP}, @BALANCERS);
    select(undef, undef, undef, $ROUND);
    my %heard = heard();
    my %answers = map { $_ => $heard{"$_ $REPLY $ASKS"} } @BALANCERS;
    ping("$REACHED $_", @OTHERS) for grep { $answers{$_} } holder();
    for my $peer (@OTHERS) {
        my ($its) = grep { $heard{"$peer $REQUEST $REACHED $_"} } @BALANCERS;
        ($named{$peer}, $missed{$peer}) = ($its, $missed{$peer} + 1) if $its;
        next if !$answers{ $named{$peer} };
        print "reaches the load balancer again, $named{$peer}\n" if $cut;
        ($cut, $missed{$peer}) = (0, 0);
    }
    next if !@OTHERS || grep { $missed{$_} * $ROUND < ($cut ? $AGAIN : 0) + $ENV{PATIENCE} } @OTHERS;
    print "<4>the others reach the load balancer that has $ENV{VIP}, $named{ $OTHERS[0] }, and this machine does not\n" if !$cut++;
    system(@ARGV);
    %missed = ();
}
