#!/usr/bin/perl
# The probes of checker.pl. None of them blocks: a round sends its questions, and the next one collects the answers.
use strict;
use warnings;
use Errno qw(ECONNREFUSED);
use Socket qw(:DEFAULT SOCK_NONBLOCK IPPROTO_IP IP_TTL AI_NUMERICHOST getaddrinfo);

my ($ICMP, $ICMPV6, $RAW_IP, $AF_PACKET, $ETH_P_ARP) = (1, 58, 255, 17, 0x0806);
my ($IP_MTU, $IPV6, $IPV6_MTU) = (14, 41, 24);
my $PING_ID = int(rand(0x4000)) * 4; # the next number marks pings through the gateway, whose replies prove nothing
my $LARGE_PING_ID = $PING_ID + 2;
# A protocol token. All pings from the VIP share it, so that a stateful firewall admits the reply to another server's.
my $VIP_PING_ID = 0x6861;

sub read_file {
    open(my $file, "<:unix", $_[0]) or return "";
    sysread($file, my $text, 65536) or return "";
    return $text;
}

sub socket_address { return (getaddrinfo($_[0], $_[1] // 0, { flags => AI_NUMERICHOST, socktype => SOCK_DGRAM }))[1]{addr} }

# Returns nothing while this server lacks the source address.
sub open_socket {
    my ($source, $type, $protocol) = @_;
    my $family = $source =~ /:/ ? AF_INET6 : AF_INET;
    socket(my $socket, $family, $type | SOCK_NONBLOCK, $protocol // 0) or return;
    bind($socket, socket_address($source)) or return;
    return $socket;
}

# Returns an ICMP echo request (RFC 792). For ICMPv6, the kernel computes the checksum.
sub echo_request {
    my ($type, $id, $round, $payload) = @_;
    my $packet = pack("CCnnna*", $type, 0, 0, $id, $round & 0xffff, $payload);
    my $sum = unpack("%32n*", "$packet\0");
    $sum = ($sum & 0xffff) + ($sum >> 16) while $sum > 0xffff;
    substr($packet, 2, 2) = pack("n", ~$sum & 0xffff);
    return $packet;
}

sub ping_id { return $_[0]{kind} eq "vip" ? $VIP_PING_ID : $PING_ID }

# Each target has a connected socket, so the kernel keeps all other ICMP traffic away from this process.
sub send_ping {
    my ($target, $round, $payload) = @_;
    my $is_ipv6 = $target->{address} =~ /:/;
    if (!$target->{socket}) {
        my $socket = open_socket($target->{source}, SOCK_RAW, $is_ipv6 ? $ICMPV6 : $ICMP) or return;
        connect($socket, socket_address($target->{address})) or return;
        setsockopt($socket, IPPROTO_IP, IP_TTL, 255) unless $is_ipv6;
        $target->{socket} = $socket;
    }
    send($target->{socket}, echo_request($is_ipv6 ? 128 : 8, ping_id($target), $round, $payload), 0);
}

# Sends a ping whose reply counts for nothing, after send_ping.
sub send_message {
    my ($target, $payload) = @_;
    send($target->{socket} // return, echo_request(8, $PING_ID + 3, 0, $payload), 0);
}

# Sends a ping that fills a packet, after send_ping. Clients beyond the gateway use no jumbo frames.
sub send_large_ping {
    my ($target) = @_;
    my $socket = $target->{socket} or return;
    my $is_ipv6 = $target->{address} =~ /:/;
    my $mtu = unpack("i", getsockopt($socket, $is_ipv6 ? $IPV6 : IPPROTO_IP, $is_ipv6 ? $IPV6_MTU : $IP_MTU) // return);
    $mtu = 1500 if $mtu > 1500 && $target->{kind} eq "gateway";
    send($socket, echo_request($is_ipv6 ? 128 : 8, $LARGE_PING_ID, 0, "\0" x ($mtu - ($is_ipv6 ? 48 : 28))), 0);
    $target->{large_losses}++;
}

# Hands a ping for a peer on this link to the gateway instead. With its own IP header, a packet's next hop is the
# address given to send(); see raw(7).
sub send_ping_through_gateway {
    my ($target, $gateway, $payload) = @_;
    my $socket = open_socket($target->{source}, SOCK_RAW, $RAW_IP) or return;
    my $header = pack("CCnnnCCna4a4", 0x45, 0, 0, 0, 0, 255, $ICMP, 0, map { inet_aton($_) } @$target{qw(source address)});
    send($socket, $header . echo_request(8, $PING_ID + 1, 0, $payload), 0, socket_address($gateway));
}

# Returns the outcome of the ping of ROUND for record_ping, followed by [PATH, PAYLOAD] for each possible report. PATH is
# "direct", "routed" or "echoed"; see checker.pl.
sub receive_pings {
    my ($target, $round) = @_;
    my ($outcome, @reports) = ("lost");
    return $outcome unless $target->{socket};
    my $is_ipv6 = $target->{address} =~ /:/;
    for (1 .. 500) {
        sysread($target->{socket}, my $packet, 2048) or last;
        my $start = $is_ipv6 ? 0 : (ord($packet) & 15) * 4;
        next if length($packet) < $start + 8;
        my ($type, $id, $sequence, $payload) = unpack("x$start C x3 n n a*", $packet);
        if ($type == ($is_ipv6 ? 129 : 0) && $id == ping_id($target)) {
            push @reports, ["echoed", $payload] if $target->{kind} eq "vip";
            $outcome = (($round - $sequence) & 0xffff) <= 1 ? "answered" : "late";
        } elsif ($type == ($is_ipv6 ? 129 : 0) && $id == $LARGE_PING_ID) {
            $target->{large_losses} = 0;
        } elsif ($type == 8 && $target->{kind} eq "peer" && !$is_ipv6) {
            my $ttl = unpack("x8 C", $packet);
            push @reports, [$ttl == 255 ? "direct" : "routed", $payload] if $ttl >= 254;
        }
    }
    return ($outcome, @reports);
}

# Returns a function that lists who has sent an ARP request (RFC 826) for the address since its last call.
sub watch_arp_requests {
    my $address = inet_aton($_[0]);
    socket(my $socket, $AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK, unpack("S", pack("n", $ETH_P_ARP))) or return;
    return sub {
        my %senders;
        for (1 .. 500) {
            sysread($socket, my $packet, 64) or last;
            $senders{$1} = 1 if $packet =~ /\A.{6}\0\x01.{6}(.{4}).{6}\Q$address\E/s && $1 ne $address;
        }
        return keys %senders;
    };
}

# Connecting a UDP socket looks up the route and sends nothing. The addresses are reserved for documentation.
sub has_default_route {
    my ($target) = @_;
    $target->{route_socket} //= open_socket($target->{source}, SOCK_DGRAM) or return 0;
    $target->{far_away} //= socket_address($target->{source} =~ /:/ ? "3fff::1" : "192.0.2.1", 9);
    return connect($target->{route_socket}, $target->{far_away});
}

# Connects to a service port on a peer's own address. HAProxy listens only on the VIPs, so the peer refuses the
# connection, unless a firewall drops it first. Returns a function that tells whether the peer has responded.
sub probe_port {
    my ($target, $port) = @_;
    my $socket = open_socket($target->{source}, SOCK_STREAM) or return;
    my $has_responded = connect($socket, socket_address($target->{address}, $port)) || $! == ECONNREFUSED;
    return sub { $has_responded || getpeername($socket) || unpack("i", getsockopt($socket, SOL_SOCKET, SO_ERROR)) == ECONNREFUSED };
}

# Each question has its own connection, because a lasting one would stay with the old worker after a reload.
sub ask_haproxy {
    my ($command) = @_;
    socket(my $socket, AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0) or return;
    connect($socket, pack_sockaddr_un("/run/haproxy/admin.sock")) && syswrite($socket, "$command\n") or return;
    return { socket => $socket, command => $command, answer => "" };
}

# Returns whether more of the answer has arrived.
sub receive_haproxy_answer {
    my ($question) = @_;
    my ($before, $count) = (length $question->{answer});
    1 while $count = sysread($question->{socket}, $question->{answer}, 65536, length $question->{answer});
    $question->{is_closed} = defined $count || !$!{EAGAIN};
    return length $question->{answer} > $before;
}

# Whether a thread of HAProxy is running, or waiting for a CPU or a disk. A stopped or deadlocked one is not.
sub is_haproxy_busy {
    opendir(my $processes, "/proc") or return 0;
    for my $pid (grep { /^\d+$/ && read_file("/proc/$_/comm") eq "haproxy\n" } readdir $processes) {
        opendir(my $threads, "/proc/$pid/task") or next;
        return 1 if grep { /^\d+$/ && read_file("/proc/$pid/task/$_/stat") =~ /\) [RD] / } readdir $threads;
    }
    return 0;
}

sub is_conntrack_full {
    my ($count, $limit) = map { read_file("/proc/sys/net/netfilter/nf_conntrack_$_") || 0 } qw(count max);
    return $limit > 0 && $count > 0.95 * $limit;
}

1;
