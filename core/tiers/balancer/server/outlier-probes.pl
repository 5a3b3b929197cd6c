#!/usr/bin/perl
# The probes of outliers.pl. None of them blocks.
use strict;
use warnings;
use feature "signatures";
no warnings "experimental::signatures";
use Errno qw(ECONNREFUSED);
use Socket qw(:DEFAULT SOCK_NONBLOCK);

my $MAX_RESPONSE_BYTES = 65_536;

# perl-base has no Time::HiRes.
sub uptime () {
    open(my $file, "<:unix", "/proc/uptime") or die "cannot read /proc/uptime: $!\n";
    sysread($file, my $text, 64);
    return (split " ", $text)[0];
}

sub end_probe ($probe, $status) {
    $probe->{status} = $status;
    delete $probe->{socket};
    return;
}

# Connects, sends the request if there is one, and collects the response until the server closes the connection.
sub start_exchange ($probe, $endpoint, $request = undef) {
    $probe->{response} = "";
    my ($address, $port) = $endpoint =~ /^([\d.]+):(\d+)$/ or return end_probe($probe, "refused");
    socket(my $socket, AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0) or die "cannot open a socket: $!\n";
    if (!connect($socket, pack_sockaddr_in($port, inet_aton($address))) && !$!{EINPROGRESS}) {
        return end_probe($probe, $!{ECONNREFUSED} ? "refused" : "broken");
    }
    @$probe{qw(socket request started_at)} = ($socket, $request, uptime());
    return;
}

# X-Forwarded-For makes the request wait in the server's queue, as a visitor's does. Its address is reserved for
# documentation, so the application grants it nothing.
sub start_probe ($probe, $endpoint) {
    my ($scheme, $host, $path) = $probe->{page} =~ m{^(\w+)://([^/]+)(.*)};
    my @headers = ("Host: $host", "User-Agent: ha-cluster-probe", "Accept: */*", "X-Forwarded-Proto: $scheme");
    push @headers, map { "$_: 192.0.2.1" } qw(X-Forwarded-For X-Real-IP);
    return start_exchange($probe, $endpoint, join("\r\n", "GET $path HTTP/1.1", @headers, "Connection: close", "", ""));
}

sub send_request ($probe) {
    my $error = unpack("i", getsockopt($probe->{socket}, SOL_SOCKET, SO_ERROR));
    return end_probe($probe, $error == ECONNREFUSED ? "refused" : "broken") if $error;
    send($probe->{socket}, delete $probe->{request}, 0) or end_probe($probe, "broken");
    return;
}

# Reads the body too, because a server may stall after the headers.
sub read_response ($probe) {
    my $count;
    1 while length $probe->{response} < $MAX_RESPONSE_BYTES
        && ($count = sysread($probe->{socket}, $probe->{response}, $MAX_RESPONSE_BYTES, length $probe->{response}));
    return if !defined $count && $!{EAGAIN};
    return end_probe($probe, $probe->{response} =~ m{\A(?:HTTP/\S+ 1\d\d.*?\r\n\r\n)*HTTP/\S+ ([2-5]\d\d)}s ? "$1" : "broken");
}

# Waits for up to SECONDS, or until a probe makes progress. A probe's time advances only when a look at its socket
# finds nothing, so a pause of this process cannot make a server that has answered look silent.
sub advance_probes ($seconds, @probes) {
    my @open = grep { $_->{socket} } @probes;
    my ($readable, $writable) = ("", "");
    vec($_->{request} ? $writable : $readable, fileno $_->{socket}, 1) = 1 for @open;
    my $before = uptime();
    return if select($readable, $writable, undef, $seconds) < 0;
    for my $probe (@open) {
        if    (vec($writable, fileno $probe->{socket}, 1)) { send_request($probe) }
        elsif (vec($readable, fileno $probe->{socket}, 1)) { read_response($probe) }
        else                                               { $probe->{seconds} = $before - $probe->{started_at} }
    }
    return;
}

1;
