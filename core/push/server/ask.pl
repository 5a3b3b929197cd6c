#!/usr/bin/perl
# One question over a socket, with a deadline that also holds when the other side is stopped.
#
#   ask.pl unix SOCKET COMMAND [SECONDS]     prints the answer; 1 when nobody answers, 2 when it takes too long
#   ask.pl http ADDRESS PORT PATH [SECONDS]  prints the body; 1 unless the answer is 200
#   ask.pl status ADDRESS PORT PATH SECONDS SOURCE [HOST]   prints the status, 200; "none: WHY" and 1 without one
#   ask.pl tcp ADDRESS PORT [SECONDS [SOURCE]]       prints open, closed (refused) or silent (no answer)
#   ask.pl greets ADDRESS PORT SECONDS       1 unless a database says anything
#   ask.pl dns ADDRESS [SECONDS]             asks a name server for the root, and prints its response code; 1 without one
#
# SOURCE is the address to ask from; the kernel's choice unless given, or empty. HOST is the name to ask for.
#
# perl-base is part of every Debian and Ubuntu, curl and socat are not. Modules cost more than Perl's own start,
# and keepalived asks by "unix" every second, a push that waits ten times as often: no module is loaded that can be spared.
use strict;

sub end_with {
    my ($code, $stream, $words) = @_;
    print $stream "$words\n";
    exit $code;
}

sub within {
    my ($seconds, $otherwise) = @_;
    $SIG{ALRM} = $otherwise;
    alarm($seconds);
}

# To the first address of that name which takes it; else nothing, and $! says why.
sub connection {
    my ($address, $port, $seconds, $otherwise, $source, $datagrams) = @_;
    require Socket; # before the deadline begins
    require Errno;
    within($seconds, $otherwise);
    my $type = $datagrams ? Socket::SOCK_DGRAM() : Socket::SOCK_STREAM();
    my (undef, @peers) = Socket::getaddrinfo($address, $port, { socktype => $type });
    my $why = Errno::EINVAL();
    for my $peer (@peers) {
        my (undef, $own) = $source ? Socket::getaddrinfo($source, "", { socktype => $type, family => $peer->{family} }) : ();
        next if $source && !$own;
        my $socket;
        return $socket
            if socket($socket, $peer->{family}, $type, 0) && (!$own || bind($socket, $own->{addr})) && connect($socket, $peer->{addr});
        $why = $! + 0;
    }
    $! = $why;
    return;
}

sub get {
    my ($socket, $address, $port, $path, $name) = @_;
    $name ||= ($address =~ /:/ ? "[$address]" : $address) . ":$port";
    syswrite($socket, "GET $path HTTP/1.0\r\nHost: $name\r\nConnection: close\r\n\r\n");
}

sub unix {
    my ($path, $command, $seconds) = @_;
    $seconds ||= 2;
    within($seconds, sub { end_with(2, *STDERR, "no answer on $path within $seconds s") });
    my ($socket, $af_unix, $sock_stream) = (undef, 1, 1); # of Linux, but on MIPS; see unix(7)
    socket($socket, $af_unix, $sock_stream, 0) && connect($socket, pack("S a108", $af_unix, $path))
        or end_with(1, *STDERR, "cannot connect to $path: $!");
    syswrite($socket, "$command\n");
    shutdown($socket, 1); # the master of haproxy keeps the connection open for more
    my $answer = join("", <$socket>);
    print $answer;
    exit 1 if $answer eq "";
}

sub http {
    my ($address, $port, $path, $seconds) = @_;
    $seconds ||= 3;
    my $late = sub { end_with(1, *STDERR, "no answer from $address port $port within $seconds s") };
    my $socket = connection($address, $port, $seconds, $late) or end_with(1, *STDERR, "cannot connect to $address port $port: $!");
    get($socket, $address, $port, $path);
    my ($head, $body) = split(/\r?\n\r?\n/, join("", <$socket>), 2);
    my ($status) = split(/\r?\n/, $head // "");
    end_with(1, *STDERR, ($status // "empty answer") . " " . ($body // "")) unless ($status // "") =~ m{^HTTP/\S+ 200 };
    print $body // "";
}

sub status {
    my ($address, $port, $path, $seconds, $source, $name) = @_;
    my $none = sub { end_with(1, *STDOUT, "none: @_") };
    my $socket = connection($address, $port, $seconds, sub { $none->("no answer within $seconds s") }, $source)
        or $none->("cannot connect: $!");
    get($socket, $address, $port, $path, $name);
    my ($status) = (<$socket> // "") =~ m{^HTTP/\S+ (\d+)} or $none->("no HTTP answer, the connection was closed");
    print "$status\n";
}

sub tcp {
    my ($address, $port, $seconds, $source) = @_;
    my $socket = connection($address, $port, $seconds || 2, sub { end_with(0, *STDOUT, "silent") }, $source);
    print $socket ? "open\n" : $! == Errno::ECONNREFUSED() ? "closed\n" : "silent\n";
}

sub greets {
    my ($address, $port, $seconds) = @_;
    my $socket = connection($address, $port, $seconds, sub { exit 1 }) or exit 1;
    # Some speak first; others wait to be asked whether they have TLS (SSLRequest of their protocol).
    syswrite($socket, pack("N2", 8, 80877103)) unless select(my $ready = pack("b*", "0" x fileno($socket) . "1"), undef, undef, 0.5);
    sysread($socket, my $greeting, 5) or exit 1;
}

sub dns {
    my ($address, $seconds) = @_;
    my $socket = connection($address, 53, $seconds || 2, sub { exit 1 }, "", "datagrams") or exit 1;
    # RFC 1035, 4.1: one question, recursion desired; name ".", type NS, class IN.
    send($socket, pack("n6 C n2", $$ & 0xffff, 0x0100, 1, 0, 0, 0, 0, 2, 1), 0) or exit 1;
    my $answer;
    defined(recv($socket, $answer, 4096, 0)) && length($answer) >= 12 or exit 1;
    print unpack("n", substr($answer, 2)) & 15, "\n";
}

my %questions = (unix => \&unix, http => \&http, status => \&status, tcp => \&tcp, greets => \&greets, dns => \&dns);
my $question = $questions{ shift // "" } or end_with(2, *STDERR, "usage: ask.pl unix|http|status|tcp|greets|dns …");
$question->(@ARGV);
