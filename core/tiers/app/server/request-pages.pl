#!/usr/bin/perl
# request-pages.pl ADDRESS PORT <URLS: requests each URL from the local application as a load balancer would, and
# follows redirects on the same host. Prints "URL RESULT", where RESULT is the final status or the reason for having none.
use strict;
use IO::Socket::INET;

my ($address, $port) = @ARGV;
my ($TIMEOUT_SECONDS, $MAX_REDIRECTS) = (10, 10);

sub read_response_head {
    my ($scheme, $host, $path, $cookies) = @_;
    my $socket = IO::Socket::INET->new(PeerAddr => $address, PeerPort => $port) or die "refused\n";
    my @lines = ("GET $path HTTP/1.1", "Host: $host", "User-Agent: ha-cluster", "Accept: */*", "Connection: close");
    push @lines, "X-Forwarded-Proto: $scheme", "X-Real-IP: " . $socket->sockhost;
    push @lines, "Cookie: " . join("; ", map { "$_=$cookies->{$_}" } sort keys %$cookies) if %$cookies;
    print $socket join("\r\n", @lines, "", "");
    local $/ = "\r\n\r\n";
    # Skip interim responses, such as 103 Early Hints.
    while (my $head = <$socket>) { return $head if $head =~ m{^HTTP/\S+ [2-5]\d\d} }
    die "no HTTP response\n";
}

# Resolves a reference that has no host against the current path (RFC 3986, 5.2).
sub resolve_path {
    my ($base, $path, $query) = @_;
    $base =~ s/\?.*//;
    $path = $path eq "" ? $base : ($base =~ s{[^/]*$}{}r) . $path unless $path =~ m{^/};
    1 while $path =~ s{/\.(/|$)}{/} || $path =~ s{(/[^/]+)?/\.\.(/|$)}{/};
    return ($path . $query) =~ s/([^!-~])/sprintf("%%%02X", ord $1)/ger;
}

sub request_page {
    my ($scheme, $host, $path) = shift =~ m{^(https?)://([^/]+)(.*)};
    my %cookies;
    for (0 .. $MAX_REDIRECTS) {
        my $head = read_response_head($scheme, $host, $path, \%cookies);
        my ($status) = $head =~ / (\d+)/;
        my ($location) = $head =~ /^Location: *([^\r#]+)/mi;
        return $status unless $status =~ /^3/ && defined $location;
        %cookies = (%cookies, $head =~ /^Set-Cookie: *([^=\r]+)=([^;\r]*)/mgi);
        my ($next_scheme, $next_host, $next_path, $query) = $location =~ m{^(?:(https?):)?(?://([^/?]+))?([^?]*)(.*)};
        if (defined $next_host) {
            return $status if lc($next_host =~ s/:\d+$//r) ne lc($host =~ s/:\d+$//r);
            ($scheme, $host, $path) = ($next_scheme // $scheme, $next_host, "/");
        }
        $path = resolve_path($path, $next_path, $query);
    }
    die "a redirect loop\n";
}

$| = 1;
$SIG{PIPE} = "IGNORE";
$SIG{ALRM} = sub { die "no response within $TIMEOUT_SECONDS s\n" };
chomp(my @urls = <STDIN>);
for my $url (@urls) {
    alarm($TIMEOUT_SECONDS);
    my $result = eval { request_page($url) . "\n" } // $@;
    alarm(0);
    print "$url $result";
}
