#!/usr/bin/perl
# placeholder.pl <HEALTH_CHECKS: serves one page for every path, with the status that its health check expects.
use strict;
use IO::Socket::INET;

my %status_by_path = map { /^http (\S+) \S+ (\d+)$/ } <STDIN>;
my $listener = IO::Socket::INET->new(LocalAddr => $ENV{LISTEN_ADDRESS}, LocalPort => $ENV{LISTEN_PORT}, Listen => 128, ReuseAddr => 1)
    or die "cannot listen on port $ENV{LISTEN_PORT}: $!\n";

$SIG{CHLD} = "IGNORE";
while (1) {
    my $client = $listener->accept or next;
    next if fork // 1;
    alarm(5);
    my ($method, $path) = split(" ", <$client>);
    while (<$client>) { last unless /\S/ }
    my $status = $status_by_path{$path} // 200;
    print $client "HTTP/1.1 $status Placeholder\r\nContent-Type: text/plain\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n";
    print $client "No release has been deployed yet.\n" if $status == 200 && $method ne "HEAD";
    exit;
}
