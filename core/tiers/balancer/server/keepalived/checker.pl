#!/usr/bin/perl
# Checks this load balancer five times a second, compares it with the others, and tells keepalived through two tracked
# files when it should not hold the VIPs. Run by ha-cluster-checker.service. The decisions are in checker-rules.pl.
#
# The load balancers send each other their results in the payload of their pings, which firewalls already let through.
# A report takes one of three paths. The last two cross a partition in which both sides still reach the gateway.
#
#   direct  straight to the peer. As with VRRP, a TTL of 255 proves that it comes from this link.
#   routed  forwarded by the gateway, if it forwards within a subnet.
#   echoed  a master pings the gateway from the VIP, and the reply goes to whichever master last announced that VIP.
#
#   /etc/ha-cluster/networks  lines "NETWORK OWN-ADDRESS GATEWAY|- PEER…"
#   /etc/ha-cluster/checker   lines "backend NAME SECONDS", "port NETWORK PORT", "server INTERNAL-ADDRESS", "vip ADDRESS"
#                             and "forwarding"; see core/tiers/balancer/plan/checker.ts
use strict;
use warnings;
use List::Util qw(any);
use Socket;

my $HERE = $0 =~ s{/[^/]*$}{}r;
require "$HERE/checker-rules.pl";
require "$HERE/checker-probes.pl";
require "$HERE/checker-switches.pl";

my $RUN = "/run/ha-cluster";
my $REPORT_PREFIX = "ha-cluster-checker/1 "; # a protocol token
my $MAX_REPORT_BYTES = 1200;                 # fits into one packet; backends that do not fit are not compared
my $BUSY_HAPROXY_FAILURE = 0.1;              # HAProxy gets ten times as long to respond while it is short of CPU time
my $SECOND = rounds(1);

my (@targets, %networks, %ports, %backend_lag, $id, $ipv4_gateway, $vip_target, $must_forward);
my (%checks, %report, $is_report_changed, %peers, %memory, %written, %logged, $list_arp_senders, @arp_requests);
my ($round, $question, %haproxy_results, @port_probes, %own_port_failures, $is_forwarding, $is_conntrack_full, $is_gateway_known) = (0);

sub add_target {
    my ($network, $source, $kind, $address) = @_;
    push @targets, { network => $network, source => $source, kind => $kind, address => $address, large_losses => 0 };
    push @{ $networks{$network} }, $targets[-1];
}

sub read_settings {
    for (split /\n/, read_file("/etc/ha-cluster/networks")) {
        my ($network, $source, $gateway, @addresses) = split;
        $id = $source if $network eq "internal";
        $ipv4_gateway = $gateway if $network eq "external-ipv4" && $gateway ne "-";
        add_target($network, $source, "gateway", $gateway) if $gateway ne "-";
        add_target($network, $source, "peer", $_) for @addresses;
    }
    defined $id or die "/etc/ha-cluster/networks lists no internal network. Run: ha-cluster verify --repair\n";
    for (split /\n/, read_file("/etc/ha-cluster/checker")) {
        my ($keyword, $name, $value) = split;
        $backend_lag{$name} = $value if $keyword eq "backend";
        push @{ $ports{$name} }, $value if $keyword eq "port";
        add_target("internal", $id, "server", $name) if $keyword eq "server";
        $must_forward = 1 if $keyword eq "forwarding";
        $vip_target = { kind => "vip", source => $name, address => $ipv4_gateway } if $keyword eq "vip" && $ipv4_gateway;
    }
}

# Changes one entry of this load balancer's report, or removes it.
sub report {
    my ($key, $value) = @_;
    return if ($report{$key} // "") eq ($value // "");
    if (defined $value) { $report{$key} = $value } else { delete $report{$key} }
    $is_report_changed = 1;
}

sub record {
    my ($name, $failure, $lag) = @_;
    my $check = $checks{$name} //= new_check($name, $lag);
    my $was_good = $check->{state} eq "good" && !$check->{misses};
    record_result($check, $failure);
    report($name, reported_state($check)) if !$was_good || $check->{misses};
}

# Replaces the file, or removes it if TEXT is empty. After an error, the next call tries again.
sub publish {
    my ($path, $text) = @_;
    return if defined $written{$path} && $written{$path} eq $text;
    if ($text eq "") {
        unlink $path;
    } else {
        open(my $file, ">", "$path.new") or return;
        print($file $text) && close($file) && rename("$path.new", $path) or return;
    }
    $written{$path} = $text;
}

sub log_change {
    my ($topic, $text, $otherwise) = @_;
    print STDERR $text ? "$topic: $text\n" : "$otherwise\n" if $text ne ($logged{$topic} // "");
    $logged{$topic} = $text;
}

sub accept_report {
    my ($target, $path, $payload) = @_;
    if (index($payload, $REPORT_PREFIX) != 0) {
        accept_switches($payload) if $path eq "direct" && $target->{network} eq "internal";
        return;
    }
    if ($payload ne ($target->{payload} // "")) {
        my %theirs = $payload =~ / ([^ =]+)=([\w.]+)/g;
        return if any { !defined $theirs{$_} } qw(id vrrp sees haproxy);
        return unless any { $_->{kind} eq "peer" && $_->{address} eq $theirs{id} } @targets;
        @$target{qw(payload report)} = ($payload, \%theirs);
    }
    @{ $peers{ $target->{report}{id} } }{ "report", $path } = ($target->{report}, $round);
}

sub list_direct_reports { return map { $_->{report} } grep { $_->{direct} && $_->{direct} > $round - 2 * $SECOND } values %peers }

# Other servers are pinged only to tell which end of a bad path between two load balancers is at fault.
sub send_pings {
    my ($payload) = @_;
    my $needs_servers = any { $_->{kind} eq "peer" && (!$_->{answers} || @{ $_->{losses} } || $_->{large_losses} > 1) } @{ $networks{internal} };
    for my $target (@targets) {
        $target->{is_pinged} = $target->{kind} ne "server" || $needs_servers or next;
        my $gets_reports = $target->{kind} eq "peer" && $target->{network} ne "external-ipv6";
        # A path that drops large packets may drop the report too. If both arrive, the second replaces the first.
        send_ping($target, $round, format_short_report()) if $gets_reports && $target->{large_losses} > 3;
        send_ping($target, $round, $gets_reports ? $payload : "");
        send_large_ping($target) if $round % $SECOND == 0;
    }
    my @silent = grep { $_->{kind} eq "peer" && !$_->{answers} } @{ $networks{"external-ipv4"} };
    return unless @silent && $ipv4_gateway;
    if ($round % $SECOND == 0) { send_ping_through_gateway($_, $ipv4_gateway, $payload) for @silent }
    send_ping($vip_target, $round, $payload) if $vip_target && $round % 2 == 0 && $payload =~ / vrrp=MASTER/;
}

sub send_switches {
    my $payload = read_switches() // return;
    send_message($_, $payload) for grep { $_->{kind} eq "peer" } @{ $networks{internal} };
}

# A neighbor that keeps asking for the VIP's MAC address shows that no load balancer holds it.
sub is_vip_unclaimed {
    if (!$memory{is_withdrawn} || !$vip_target) {
        ($list_arp_senders, @arp_requests) = ();
        return 0;
    }
    $list_arp_senders //= watch_arp_requests($vip_target->{source}) or return 0;
    push @arp_requests, map { +{ sender => $_, round => $round } } $list_arp_senders->();
    @arp_requests = grep { $_->{round} > $round - 10 * $SECOND } @arp_requests;
    my %count;
    return (any { ++$count{ $_->{sender} } >= 3 } @arp_requests) ? 1 : 0;
}

sub check_networks {
    for my $target (@targets) {
        if (!$target->{is_pinged}) {
            delete @$target{qw(socket answers answered_in losses)};
            $target->{large_losses} = 0;
            next;
        }
        my ($outcome, @reports) = receive_pings($target, $round - 1);
        record_ping($target, $round, $outcome);
        accept_report($target, @$_) for @reports;
        next if $target->{kind} ne "gateway";
        # A gateway that never answers fails this check on every load balancer, which moves nothing.
        record("gateway:$target->{network}", $target->{answers} ? 0 : 1);
        record("route:$target->{network}", has_default_route($target) ? 0 : 1);
        record("mtu:$target->{network}:gateway", judge_mtu($target));
    }
    my (undef, @echoes) = $vip_target ? receive_pings($vip_target, $round) : ();
    accept_report($vip_target, @$_) for @echoes;
    for my $network (keys %networks) {
        record("link:$network", (any { $_->{answers} } @{ $networks{$network} }) ? 0 : 1);
        record("loss:$network", judge_loss($round, @{ $networks{$network} }));
        record("mtu:$network", judge_mtu(@{ $networks{$network} }));
    }
}

# Tests the peers' ports for them. A lost connection says nothing about a firewall unless pings get through.
sub probe_peer_ports {
    my $is_reachable = sub { $_[0]{answers} && has_clean_path($_[0]) };
    report($_->{key}, !$is_reachable->($_->{target}) ? undef : $_->{has_responded}->() ? "open" : "blocked") for @port_probes;
    @port_probes = ();
    for my $target (grep { $_->{kind} eq "peer" && $is_reachable->($_) } @targets) {
        for my $port (@{ $ports{ $target->{network} } // [] }) {
            my $has_responded = probe_port($target, $port) or next;
            push @port_probes, { target => $target, key => "$target->{address}/$port", has_responded => $has_responded };
        }
    }
}

# A port that no peer has tested, such as a new one during a rollout, has no check.
sub read_own_port_verdicts {
    my @reports = list_direct_reports();
    for my $network (grep { $networks{$_} } keys %ports) {
        for my $port (@{ $ports{$network} }) {
            my $name = "port:$network:$port";
            my @verdicts = map { $_->{"$networks{$network}[0]{source}/$port"} // () } @reports;
            $own_port_failures{$name} = (any { $_ eq "open" } @verdicts) ? 0 : 1;
            next if @verdicts;
            delete $_->{$name} for \%own_port_failures, \%checks;
            report($name, undef);
        }
    }
}

sub parse_statistics {
    my ($csv) = @_;
    my (%statuses, $has_stopped_frontend);
    while ($csv =~ /^([^#,\n]+),([^,]*),(?:[^,]*,){15}([^,]*),/mg) {
        my ($proxy, $server, $status) = ($1, $2, $3);
        $has_stopped_frontend = 1 if $server eq "FRONTEND" && $status ne "OPEN" && $status ne "FULL";
        push @{ $statuses{$proxy} }, $status if $server ne "FRONTEND" && $server ne "BACKEND";
    }
    return (frontends => $has_stopped_frontend ? 1 : 0, map { ("backend:$_" => judge_backend(@{ $statuses{$_} })) } keys %statuses);
}

sub check_haproxy {
    my $has_answered = $question && receive_haproxy_answer($question);
    record("haproxy", $has_answered ? 0 : is_haproxy_busy() ? $BUSY_HAPROXY_FAILURE : 1);
    %haproxy_results = () if is_failing($checks{haproxy});
    %haproxy_results = parse_statistics($question->{answer}) if $has_answered && $question->{answer} =~ /\A# pxname.*\n\n\z/s;
    check_loaded_switches($question->{answer}) if $question && $question->{is_closed} && $question->{answer} && $question->{command} =~ /^show acl/;
    record("frontends", $haproxy_results{frontends});
    record("backend:$_", $haproxy_results{"backend:$_"}, $backend_lag{$_}) for keys %backend_lag;
    undef $question if $question && ($question->{is_closed} || ++$question->{age} >= 2 * $SECOND);
}

sub format_report {
    my @keys = sort keys %report;
    my $text = $REPORT_PREFIX . join("", map { "$_=$report{$_} " } grep({ !/^backend:/ } @keys), grep { /^backend:/ } @keys);
    return substr($text, 0, rindex($text, " ", $MAX_REPORT_BYTES));
}

sub format_short_report {
    my @keys = grep { /^(?:id|vrrp|sees|haproxy|maintenance|mtu:.*)$/ || $report{$_} eq "bad" } sort keys %report;
    return $REPORT_PREFIX . join(" ", map { "$_=$report{$_}" } @keys);
}

# Writes 1 or 0 for metrics-balancer.sh, once the gateway has answered any load balancer. Returns whether one has.
sub publish_gateways {
    my $is_any_known = 0;
    for my $family (qw(ipv4 ipv6)) {
        my ($path, $name) = ("$RUN/gateway-$family", "gateway:external-$family");
        my $check = $checks{$name};
        if (!$check) {
            publish($path, "");
        } elsif ($written{$path} || $check->{passes} || -e $path || any { ($_->{$name} // "") eq "good" } list_direct_reports()) {
            publish($path, is_failing($check) || is_failing($checks{"route:external-$family"}) ? "0\n" : "1\n");
            $is_any_known = 1;
        }
    }
    return $is_any_known;
}

sub act {
    my $view = {
        round             => $round,
        checks            => \%checks,
        report            => \%report,
        peers             => [@peers{ sort keys %peers }],
        silent            => { map { $_->{address} => 1 } grep { !$_->{answers} } @targets },
        is_cut_off        => $is_gateway_known && !(any { $_->{answers} && $_->{kind} ne "server" } @targets),
        is_vip_unclaimed  => is_vip_unclaimed(),
        is_conntrack_full => $is_conntrack_full,
    };
    my ($degraded, $withdrawn) = decide(\%memory, $view);
    if (sees_unplanned_failover(\%memory, $view)) { open(my $marker, ">", "$RUN/failed-over") } # see drain.sh
    publish("$RUN/degraded", $degraded ? "1\n" : "");
    publish("$RUN/withdrawn", $withdrawn ? "1\n" : "");
    log_change("failing checks", join(" ", sort grep { $report{$_} eq "bad" && is_failing($checks{$_}) } keys %checks), "no check fails");
    log_change("lowering the VRRP priority", $degraded, "restoring the VRRP priority");
    log_change("giving up the VIPs", $withdrawn, "taking part in VRRP again");
}

sub reset_watchdog {
    socket(my $socket, AF_UNIX, SOCK_DGRAM, 0) or return;
    send($socket, "WATCHDOG=1", MSG_DONTWAIT, pack_sockaddr_un($ENV{NOTIFY_SOCKET} =~ s/^@/\0/r)) if $ENV{NOTIFY_SOCKET};
}

sub identify_script { return join(" ", (stat $0)[1, 9]) }

$SIG{PIPE} = "IGNORE";
mkdir $RUN;
read_settings();
report(id => $id);
my ($script, $payload) = (identify_script(), "");
while (1) {
    if ($round % $SECOND == 0) {
        $is_conntrack_full = is_conntrack_full();
        $is_gateway_known = publish_gateways() if $round;
        read_own_port_verdicts();
        $is_forwarding = read_file("/proc/sys/net/ipv4/ip_forward") eq "1\n";
    }
    if ($round % (2 * $SECOND) == 0) {
        exec($^X, $0) if identify_script() ne $script; # an upgrade has replaced the scripts
        reset_watchdog();
        probe_peer_ports();
    }
    send_pings($payload);
    send_switches() if $round % $SECOND == 1;
    $question //= ask_haproxy($round % $SECOND == 0 ? "show stat" : $round % $SECOND == 1 && format_switches_question() || "show cli level");
    # The jitter keeps the load balancers from taking fixed turns at a gateway that limits its replies.
    select(undef, undef, undef, (0.95 + rand(0.1)) / $SECOND);
    $round++;
    check_networks();
    record($_, $own_port_failures{$_}) for keys %own_port_failures;
    check_haproxy();
    record("forwarding", $is_forwarding ? 0 : 1) if $must_forward;
    report(vrrp => read_file("$RUN/group-VG_1") =~ /(\w+)/ ? "$1" : "STOP");
    report(maintenance => -e "$RUN/maintenance" ? 1 : 0);
    report(sees => scalar(my @reports = list_direct_reports()));
    act();
    next unless $is_report_changed;
    ($payload, $is_report_changed) = (format_report(), 0);
    publish("$RUN/checks", join("", map { "$_=$report{$_}\n" } sort keys %report));
}
