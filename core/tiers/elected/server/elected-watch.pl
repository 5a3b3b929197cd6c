#!/usr/bin/perl
# elected-watch.pl COMMAND…: runs it when the load balancer that has VIP has answered the pings of all OTHERS for PATIENCE seconds, and none
# of this machine's. Variables are its unit's; see elected.ts.
#
# Whoever has had an answer tells the others from whom, by a ping too: a machine that is cut off may not know where the VIP has gone.
use strict;
require($0 =~ s|[^/]*$|elected-pings.pl|r);

our $ROUND;
my $AGAIN = 5; # seconds after COMMAND, unless the way was open meanwhile
my $REACHED = "ha-cluster has heard";
my @BALANCERS = split(/,/, $ENV{BALANCERS});
my @OTHERS = split(/,/, $ENV{OTHERS});

# haproxy comes from its machine's own address, which has the same hardware address as the VIP.
sub holder {
    open(my $table, "<", "/proc/net/arp") or die "cannot read the ARP table: $!\n";
    my %hardware = map { $_->[2] eq "0x0" ? () : @$_[0, 3] } map { [split] } <$table>;
    return $hardware{ $ENV{VIP} } ? grep { $hardware{$_} eq $hardware{ $ENV{VIP} } } @BALANCERS : ();
}

my (%named, %missed); # by peer: whom it has heard last, and in how many rounds since that one has answered here
my $cut;
while (is_current()) {
    my ($answers, $told) = round($ENV{VIP}, @BALANCERS);
    ping("$REACHED $_", @OTHERS) for grep { $answers->{$_} } holder();
    for my $peer (@OTHERS) {
        my ($its) = grep { $told->{"$peer $REACHED $_"} } @BALANCERS;
        ($named{$peer}, $missed{$peer}) = ($its, $missed{$peer} + 1) if $its;
        next if !$answers->{ $named{$peer} };
        print "this server reaches the load balancer again ($named{$peer})\n" if $cut;
        ($cut, $missed{$peer}) = (0, 0);
    }
    next if !@OTHERS || grep { $missed{$_} * $ROUND < ($cut ? $AGAIN : 0) + $ENV{PATIENCE} } @OTHERS;
    print "<4>this server cannot reach the load balancer $named{ $OTHERS[0] }, which holds $ENV{VIP}, but its peers can\n" if !$cut++;
    system(@ARGV);
    %missed = ();
}
