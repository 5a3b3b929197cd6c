#!/usr/bin/perl
# fetch-release.pl ADDRESS PORT FILE BROUGHT REQUEST: saves a peer's answer to REQUEST in FILE; see give-release.sh.
# See fetch_release in take-release.sh for what it prints, and its exit codes.
use strict;
use IO::Socket::IP;

my ($address, $port, $file, $here, $request) = @ARGV;
my ($code, $end) = (1, "==> end\n");
sub give_up { print STDERR "@_\n"; exit $code }
$SIG{ALRM} = sub { give_up("no answer in time on port $port") };
alarm(5);
my $socket = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port)
    or give_up("cannot connect to port $port: $!");
print $socket "$request HTTP/1.0\r\nHost: $address:$port\r\nConnection: close\r\n\r\n";
$socket->flush;
my $body = "";
while (index($body, "\r\n\r\n") < 0) {
    alarm(10);
    sysread($socket, $body, 65536, length $body) or give_up("the connection to port $port closed before the response was complete");
    give_up("no HTTP answer on port $port") if length $body > 100_000;
}
(my $head, $body) = split(/\r\n\r\n/, $body, 2);
my ($status) = $head =~ m{^HTTP/\S+ (\d+)} or give_up("no HTTP answer on port $port");
$code = 2 unless $status =~ /^(403|503)$/;
if ($status != 200) {
    while (length $body < 1000) { alarm(10); sysread($socket, $body, 1000, length $body) or last }
    $body =~ s/[^ -~]+/ /g;
    give_up($body);
}
my ($path) = $head =~ /^Release: (\S+)\r?$/m or give_up("the response from port $port names no release");
my ($told) = $head =~ /^Told: (\S*)\r?$/m;
if ($here ne "" && ($path eq $here || ($told // "") ne $here)) { print "$here\n"; exit 0 }
open(my $out, "+>", $file) or give_up("$file: $!");
my $size = 0;
do {
    print $out $body or give_up("$file: $!");
    $size += length $body;
    alarm(30);
} while (sysread($socket, $body, 262144));
alarm(0);
$out->flush or give_up("$file: $!");
my $last = "";
seek($out, $size - length $end, 0) and read($out, $last, length $end) if $size >= length $end;
give_up("incomplete transfer of $path: received only $size bytes") if $last ne $end;
truncate($out, $size - length $end) && close($out) or give_up("$file: $!");
print "$path\n";
