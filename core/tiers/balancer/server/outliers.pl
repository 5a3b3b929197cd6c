#!/usr/bin/perl
# Puts an application server into HAProxy's maintenance mode while it does clearly worse than its peers, and moves
# waiting GET requests away from a server that has gone silent. Run by ha-cluster-outliers.service. The decisions are
# in outlier-rules.pl.
#
#   outliers.pl          runs until it is stopped
#   outliers.pl release  returns the servers that it has ejected
#
#   /etc/ha-cluster/outliers  lines "BACKEND GROUP HOME-PAGE|- AGENT-PORT|-". Without a home page, no probes are sent.
use strict;
use warnings;
use feature qw(say signatures);
no warnings "experimental::signatures";
use IO::Socket::UNIX;
use List::Util qw(all any max min sum0);
use Socket qw(MSG_DONTWAIT SOCK_DGRAM);

my $HERE = $0 =~ s{/[^/]*$}{}r;
require "$HERE/outlier-rules.pl";
require "$HERE/outlier-probes.pl";

# Lines "BACKEND/SERVER". Maintenance mode that an operator has set is not listed, and never ended.
my $EJECTED_FILE = "/run/ha-cluster/ejected";
my $MAX_PATH_BYTES = 300; # haproxy.cfg cuts longer ones off; see render/outliers.ts
my $ASSET = qr/\.(?:css|m?js|map|png|jpe?g|gif|svg|webp|avif|ico|woff2?|ttf)(?:\?|$)/i;

my (%backends, %groups, %owned_until, %was_silent, $last_event);

sub read_lines ($path) {
    open(my $file, "<", $path) or return;
    chomp(my @lines = <$file>);
    return @lines;
}

# Returns "" if HAProxy does not answer.
sub ask_haproxy ($command) {
    local $SIG{ALRM} = sub { die "timeout\n" };
    alarm 5;
    my $answer = eval {
        my $socket = IO::Socket::UNIX->new(Peer => "/run/haproxy/admin.sock") or return "";
        print $socket "$command\n";
        local $/;
        <$socket>;
    };
    alarm 0;
    return $answer // "";
}

sub read_settings () {
    %backends = map {
        my ($name, $group, $home, $agent_port) = map { $_ ne "-" && $_ } split;
        $name => { group => $group, home => $home, agent_port => $agent_port };
    } read_lines("/etc/ha-cluster/outliers");
    return;
}

# Returns a row of HAProxy's statistics for each server in each backend.
sub read_statistics () {
    my ($header, @lines) = split /\n/, ask_haproxy("show stat -1 4 -1") =~ s/"[^"]*"/$& =~ tr{,}{ }r/ger;
    my @names = split /,/, ($header // return) =~ s/^# //r;
    my %index = map { $names[$_] => $_ } 0 .. $#names;
    my @wanted = qw(pxname svname scur status weight addr check_status last_chk);
    return map { my %row; @row{@wanted} = (split /,/, $_, -1)[@index{@wanted}]; \%row } @lines;
}

sub row_id ($row) { return "$row->{pxname}/$row->{svname}" }
sub is_serving ($row) { return $row->{status} =~ /^UP/ && $row->{weight} > 0 }

# Adds the responses that HAProxy has noted since the last call to their groups.
sub read_samples ($now) {
    my $events = ask_haproxy("show events responses") =~ s/\n+\z/\n/r or return;
    my $known = defined $last_event ? rindex($events, $last_event) : length $events;
    my $new = $known < 0 ? $events : substr($events, $known) =~ s/\A.*\n//r;
    $last_event = substr($events, rindex($events, "\n", length($events) - 2) + 1) =~ s/\A\n\z/none/r;
    while ($new =~ m{^[^<\n]*<\d+ (\S+) (\S+) (\d+) (-?\d+) (\S+) (\S+) (https?) ([\w.:\[\]-]+) (/\S*)>$}mg) {
        my ($backend, $server, $status, $ms, $client, $method, $scheme, $host, $path) = ($1, $2, $3, $4, $5, $6, $7, $8, $9);
        my $group = $backends{$backend} && $groups{ $backends{$backend}{group} } or next;
        # Files that are served quickly would hide a fault of the pages.
        next if $status < 500 && $ms < 1000 && $path =~ $ASSET;
        push @{ $group->{samples} }, {
            at => $now, server => $server, client => $client, method => $method, status => $status, seconds => max(0, $ms / 1000),
            page => "$scheme://$host$path",
            is_repeatable => $method eq "GET" && $backends{$backend}{home} && length $path < $MAX_PATH_BYTES && $status !~ /^[14]/,
        };
    }
    return;
}

# A server counts as up only if every service that works at all uses it, so that an ejection empties none of them.
sub describe_servers (@rows) {
    my %works = map { $_->{pxname} => 1 } grep { is_serving($_) || $_->{status} =~ /^MAINT/ } @rows;
    my %by_server = group_by(sub ($row) { $row->{svname} }, @rows);
    return { map {
        my @own = @{ $by_server{$_} };
        my @relevant = grep { $works{ $_->{pxname} } } @own;
        my $state = (any { $_->{status} =~ /^DRAIN/ } @own) ? "drained" : @relevant && (all { is_serving($_) } @relevant) ? "up" : "out";
        $_ => { state => $state, open => sum0(map { $_->{scur} } @own), endpoint => $own[0]{addr} };
    } keys %by_server };
}

# Adds the releases that the agents have reported to the group's servers, and asks again while that matters.
sub update_releases ($group, $agent_port) {
    my ($servers, $questions) = @$group{qw(servers questions)};
    $group->{releases}{$_} = [$questions->{$_}{response} =~ /^release (\w+) (-?\d+)$/m] for keys %$questions;
    @{ $servers->{$_} }{qw(release release_age)} = @{ $group->{releases}{$_} // [] } for keys %$servers;
    %$questions = ();
    return unless $agent_port && needs_releases($group->{memory});
    start_exchange($questions->{$_} = {}, $servers->{$_}{endpoint} =~ s/\d+$/$agent_port/r) for keys %$servers;
    return;
}

sub review_groups ($now, @rows) {
    my %by_group = group_by(sub ($row) { $backends{ $row->{pxname} }{group} }, grep { $backends{ $_->{pxname} } } @rows);
    %groups = map { $_ => $groups{$_} // { memory => {}, samples => [], probes => {}, questions => {} } } keys %by_group;
    read_samples($now);
    for my $name (keys %groups) {
        my $group = $groups{$name};
        my $samples = $group->{samples};
        shift @$samples while @$samples && $samples->[0]{at} <= $now - SAMPLE_SECONDS();
        $group->{servers} = describe_servers(@{ $by_group{$name} });
        update_releases($group, $backends{ $by_group{$name}[0]{pxname} }{agent_port});
        my @homes = uniq(map { $backends{ $_->{pxname} }{home} || () } @{ $by_group{$name} });
        review_group($group->{memory}, { now => $now, servers => $group->{servers}, samples => $samples, homes => \@homes });
    }
    return;
}

# HAProxy repeats a safe request on another server when its connection breaks, but has no command that breaks it.
sub abort_waiting_requests (@rows) {
    my %is_affected = map { row_id($_) => 1 } grep { $_->{scur} } @rows or return;
    my %ports;
    for (split /^(?=0x)/m, ask_haproxy("show sess all")) {
        # Methods 0 to 2 are OPTIONS, GET and HEAD.
        next unless /^  txn=.* meth=[012] .* req\.st=MSG_DONE rsp\.st=MSG_RPBEFORE/m;
        my ($backend, $port, $server, $endpoint) = /^  backend=(\S+) .* addr=\S+:(\d+)\n  server=(\S+) .* addr=(\S+)$/m or next;
        push @{ $ports{$endpoint} }, $port if $is_affected{"$backend/$server"};
    }
    for my $endpoint (keys %ports) {
        my $ports = $ports{$endpoint};
        say STDERR "repeating ", scalar(@$ports), " waiting requests to $endpoint on other servers";
        while (my @some = splice(@$ports, 0, 200)) {
            my $filter = "dst $endpoint and ( " . join(" or ", map { "sport = :$_" } @some) . " )";
            open(my $output, "-|", "ss", "--kill", "-Htn", $filter) or die "cannot run ss: $!\n";
            1 while <$output>;
        }
    }
    return;
}

# Lists the servers that have just stopped answering, while another passes its health check. A server that refuses
# connections is draining, and still finishes its requests.
sub list_newly_silent (@rows) {
    my %has_healthy = map { $_->{pxname} => 1 } grep { $_->{status} eq "UP" && is_serving($_) } @rows;
    my @silent = grep {
        $backends{ $_->{pxname} } && $has_healthy{ $_->{pxname} } && $_->{status} eq "DOWN"
            && ($_->{check_status} =~ /TOUT/ || $_->{last_chk} =~ /No route|unreachable/)
    } @rows;
    my @new = grep { !$was_silent{ row_id($_) } } @silent;
    %was_silent = map { row_id($_) => 1 } @silent;
    return @new;
}

sub save_ownership () {
    my @ids = sort keys %owned_until;
    return if "@ids" eq join(" ", read_lines($EJECTED_FILE));
    open(my $file, ">", "$EJECTED_FILE.new") or die "cannot write $EJECTED_FILE.new: $!\n";
    print($file map { "$_\n" } @ids) && close($file) && rename("$EJECTED_FILE.new", $EJECTED_FILE) or die "cannot write $EJECTED_FILE: $!\n";
    return;
}

sub find_reason ($row) {
    my $group = $backends{ $row->{pxname} } && $groups{ $backends{ $row->{pxname} }{group} } or return;
    return ($group->{memory}{cases}{ $row->{svname} } // {})->{reason};
}

# Makes HAProxy agree with the decisions. A reload can undo an ejection, or bring back one that has just ended.
sub apply_decisions ($now, @rows) {
    my @ejected = grep { find_reason($_) } @rows;
    my @to_eject = grep { $_->{status} =~ /^UP/ } @ejected;
    $owned_until{ row_id($_) } = $now + 60 for grep { $_->{status} =~ /^UP/ || $owned_until{ row_id($_) } } @ejected;
    my %is_needed = map { $_->{pxname} => 1 } @rows;
    delete @is_needed{ map { $_->{pxname} } grep { is_serving($_) } @rows };
    for my $row (grep { $_->{status} eq "MAINT" && $owned_until{ row_id($_) } && !find_reason($_) } @rows) {
        my $id = row_id($row);
        say STDERR "$id returns to rotation";
        # No health check runs in maintenance mode, so the server has to pass them first, unless it is the only one.
        ask_haproxy("set server $id state ready" . ($is_needed{ $row->{pxname} } ? "" : "; set server $id health down"));
    }
    delete @owned_until{ grep { $owned_until{$_} < $now } keys %owned_until };
    save_ownership();
    for my $row (@to_eject) {
        say STDERR row_id($row), " is ejected: ", find_reason($row);
        ask_haproxy("set server " . row_id($row) . " state maint");
    }
    abort_waiting_requests(@to_eject, list_newly_silent(@rows));
    return;
}

# Starts and ends the probes of each case. Returns those that are under way.
sub update_probes ($now, $group) {
    my ($memory, $running) = @$group{qw(memory probes)};
    delete @$running{ grep { record_probes($memory, $now, $_, @{ $running->{$_} }) } keys %$running };
    for my $server (grep { !$running->{$_} } keys %{ $memory->{cases} }) {
        my @probes = plan_probes($memory, $now, $server) or next;
        start_probe($_, $group->{servers}{ $_->{server} }{endpoint}) for @probes;
        $running->{$server} = \@probes;
    }
    return (map({ @$_ } values %$running), grep { $_->{socket} } values %{ $group->{questions} });
}

sub count_ejected () { return scalar map { list_ejected($_->{memory}) } values %groups }

sub reset_watchdog () {
    my $address = $ENV{NOTIFY_SOCKET} or return;
    my $socket = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Peer => $address =~ s/^@/\0/r) or return;
    $socket->send("WATCHDOG=1", MSG_DONTWAIT);
    return;
}

sub identify_script () { return join(" ", (stat $0)[1, 9]) }

$SIG{PIPE} = "IGNORE";
mkdir "/run/ha-cluster";
%owned_until = map { $_ => uptime() + 60 } read_lines($EJECTED_FILE);
if (@ARGV) {
    apply_decisions(uptime(), read_statistics());
    exit;
}
my ($script, $next_review, $reviews) = (identify_script(), 0, 0);
while (1) {
    my $now = uptime();
    my $ejected = count_ejected();
    my @probes = map { update_probes($now, $_) } values %groups;
    if ($now >= $next_review || count_ejected() != $ejected) {
        exec($^X, $0) if identify_script() ne $script; # an upgrade has replaced the scripts
        $next_review = $now + 1;
        reset_watchdog() if $reviews++ % 3 == 0;
        read_settings();
        if (my @rows = read_statistics()) {
            review_groups($now, @rows);
            apply_decisions($now, @rows);
        }
        next;
    }
    advance_probes(min(@probes ? 0.05 : 1, $next_review - $now), @probes);
}
