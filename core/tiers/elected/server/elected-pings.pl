#!/usr/bin/perl
# Pings, which every firewall of ours lets through, for the watches beside this file. Modules of perl-base alone.
use strict;
use Socket qw(AF_INET SOCK_RAW IPPROTO_ICMP MSG_DONTWAIT inet_aton inet_ntoa pack_sockaddr_in);

our $ROUND = 0.1; # seconds. Watches count rounds, not the time: one that was held up has missed nothing
my $MOST = 1000;  # packets of a round
my ($REPLY, $REQUEST) = (0, 8);
my $ASKS = "ha-cluster asks?";

socket(my $icmp, AF_INET, SOCK_RAW, IPPROTO_ICMP) or die "cannot open a raw socket: $!\n";

# RFC 792; the checksum is RFC 1071's.
sub ping {
    my ($text, @addresses) = @_;
    my $packet = pack("C2 n3 a*", $REQUEST, 0, 0, $$ & 0xffff, 0, $text);
    substr($packet, 2, 2) = pack("n", -unpack("%32n*", "$packet\0") % 0xffff);
    send($icmp, $packet, MSG_DONTWAIT, pack_sockaddr_in(0, inet_aton($_))) for @addresses;
}

# Pings these for one round. Returns who has answered, and as keys "SENDER TEXT" what others have sent.
sub round {
    ping($ASKS, @_);
    select(undef, undef, undef, $ROUND);
    my (%answers, %told);
    for (1 .. $MOST) {
        defined(recv($icmp, my $packet, 128, MSG_DONTWAIT)) or last;
        my $message = substr($packet, (ord($packet) & 15) * 4);
        my ($sender, $type, $text) = (inet_ntoa(substr($packet, 12, 4)), ord($message), substr($message, 8));
        $answers{$sender} = 1 if $type == $REPLY && $text eq $ASKS;
        $told{"$sender $text"} = 1 if $type == $REQUEST;
    }
    return (\%answers, \%told);
}

# A watch ends when other scripts have come: systemd starts theirs.
my $inode = (stat($0))[1];
sub is_current { return (stat($0))[1] == $inode }

$| = 1;
