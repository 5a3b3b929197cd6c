#!/usr/bin/perl
# Decides whether this load balancer should give up the VIPs. It does no I/O; checker.pl supplies the observations.
#
# Time is counted in rounds of checker.pl, not in seconds, so that a pause of that process looks like no time at all.
use strict;
use warnings;
use List::Util qw(any max min);

sub ROUNDS_PER_SECOND() { 5 }
sub rounds { return int($_[0] * ROUNDS_PER_SECOND + 0.5) }

# By kind of check: its weight when two load balancers are compared, the seconds until it counts as failed, and the
# least and most seconds that it must pass before others rely on it.
my %KINDS = (
    haproxy    => { weight => 1000, fall => 0.8, rise => 5,  longest_rise => 60 },
    link       => { weight => 100,  fall => 0.8, rise => 5,  longest_rise => 60 },
    gateway    => { weight => 100,  fall => 0.8, rise => 5,  longest_rise => 60 },
    route      => { weight => 100,  fall => 0.8, rise => 5,  longest_rise => 60 },
    mtu        => { weight => 45,   fall => 5,   rise => 5,  longest_rise => 60 },
    port       => { weight => 10,   fall => 5,   rise => 5,  longest_rise => 60 },
    frontends  => { weight => 40,   fall => 3,   rise => 5,  longest_rise => 60 },
    backend    => { weight => 40,   fall => 6,   rise => 8,  longest_rise => 60 },
    forwarding => { weight => 5,    fall => 3,   rise => 5,  longest_rise => 60 },
    loss       => { weight => 1,    fall => 5,   rise => 10, longest_rise => 600 },
);

# new_check(KIND[:SUBJECT], SECONDS): SECONDS is how much later than here another load balancer may see the same event.
sub new_check {
    my ($name, $lag) = @_;
    my $kind = $KINDS{ $name =~ s/:.*//r };
    return {
        # If each load balancer has lost one IP family, the one that still has IPv4 serves more clients.
        weight       => $kind->{weight} / ($name =~ /:external-ipv6/ ? 2 : 1),
        fall         => rounds(max($kind->{fall}, $lag // 0)),
        rise         => rounds(max($kind->{rise}, $lag // 0)),
        longest_rise => rounds(max($kind->{longest_rise}, $lag // 0)),
        state        => "unsure",
        (map { $_ => 0 } qw(failures misses passes)),
        relapses => -1,
    };
}

# record_result(CHECK, FAILURE): FAILURE is 0 for a pass, up to 1 for a failure, and undef for neither.
#
# A check is "good" once it has passed for a while, and "bad" from when it fails until it is good again. That while
# doubles with each relapse, so the VIPs do not follow a fault that comes and goes.
sub record_result {
    my ($check, $failure) = @_;
    if (defined $failure && !$failure) {
        $check->{failures} = $check->{misses} = 0;
        $check->{passes}++;
        $check->{state} = "good" if $check->{state} ne "good" && $check->{passes} >= rounds_to_rise($check);
        return;
    }
    $check->{failures} = $failure ? $check->{failures} + $failure : 0;
    return if ++$check->{misses} < 2;
    if ($check->{state} eq "good") {
        my $is_forgiven = $check->{passes} > rounds_to_rise($check) + $check->{longest_rise};
        $check->{relapses} = $is_forgiven ? 0 : $check->{relapses} + 1;
        $check->{state} = "unsure";
    }
    $check->{passes} = 0;
    $check->{state} = "bad" if is_failing($check);
}

sub rounds_to_rise { return min($_[0]{longest_rise}, $_[0]{rise} * 2**max(0, $_[0]{relapses})) }

sub is_failing { return $_[0]{failures} >= $_[0]{fall} }

# The state to tell the others. One miss withdraws the claim to be good, because it may be the start of a shared fault.
sub reported_state { return $_[0]{state} eq "good" && $_[0]{misses} ? "unsure" : $_[0]{state} }

my $LOSS_WINDOW = rounds(20);

# record_ping(TARGET, ROUND, "answered" | "late" | "lost"). Consecutive lost pings count as one loss, because an outage
# that has ended is no reason to move.
sub record_ping {
    my ($target, $round, $outcome) = @_;
    my $losses = $target->{losses} //= [];
    push @$losses, $round if $outcome eq "late" || ($outcome eq "lost" && $target->{answers});
    shift @$losses while @$losses && $losses->[0] <= $round - $LOSS_WINDOW;
    $target->{answers} = $outcome ne "lost";
    $target->{answered_in} = $round if $target->{answers};
}

sub has_clean_path { return @{ $_[0]{losses} // [] } <= 1 }

# judge_loss(ROUND, TARGET…): a network is lossy if the path to its gateway is, or the paths to most of its targets are.
# One lossy path to another server is that server's fault. Returns a FAILURE for record_result.
sub judge_loss {
    my ($round, @targets) = @_;
    return 0 unless any { !has_clean_path($_) } @targets;
    my @live = grep { defined $_->{answered_in} && $_->{answered_in} > $round - $LOSS_WINDOW } @targets;
    my $is_network_affected = sub { @_ > @live / 2 || any { $_->{kind} eq "gateway" } @_ };
    return 1 if $is_network_affected->(grep { @{ $_->{losses} } >= 10 && $_->{losses}[-1] > $round - rounds(3) } @live);
    return $is_network_affected->(grep { !has_clean_path($_) } @live) ? undef : 0;
}

# judge_mtu(TARGET…): fails if targets answer small pings, but none answers large ones. A target's `large_losses` counts
# its consecutive unanswered large pings. Returns a FAILURE for record_result.
sub judge_mtu {
    my @live = grep { $_->{answers} } @_ or return undef;
    return (any { $_->{large_losses} <= 1 } @live) ? 0 : 1;
}

# judge_backend(STATUS…): takes the servers' states in HAProxy's statistics, where "UP 1/2" has failed its last check.
# A server that is drained is still reachable.
sub judge_backend {
    return 0 if any { /^(?:UP|no check|NOLB|DRAIN(?: \(agent\))?)$/ } @_;
    return (any { !/^DOWN/ } @_) ? undef : 1;
}

# serves_better(CHECKS, STATES, FAULTS): whether a load balancer with these check STATES serves better than one with
# these FAULTS. A check that only one of them has, as during a rollout, says nothing. Where the second has a fault, the
# first must be proven good.
sub serves_better {
    my ($checks, $states, $faults) = @_;
    my $advantage = 0;
    for my $name (grep { $states->{$_} && exists $faults->{$_} } keys %$checks) {
        $advantage += $checks->{$name}{weight} if $faults->{$name} && $states->{$name} eq "good";
        $advantage -= $checks->{$name}{weight} if !$faults->{$name} && $states->{$name} eq "bad";
    }
    return $advantage > 0;
}

sub current_faults { return { map { $_ => is_failing($_[0]{$_}) } keys %{ $_[0] } } }

sub faults_in_report { return { map { $_ => $_[0]{$_} eq "bad" } keys %{ $_[0] } } }

# decide(MEMORY, VIEW): returns why to lower the VRRP priority, and why to give up the VIPs even though no other load
# balancer's adverts arrive. Each is empty if there is no reason. MEMORY is a hash that is kept between rounds. VIEW has:
#
#   round             the number of this round
#   checks            this load balancer's checks, by name
#   report            what it tells the others: id, vrrp (its state), maintenance, sees (how many peers), check states
#   peers             for each other one: its last report, and the last round in which one came on each path
#   silent            the addresses that did not answer the last ping, as a set. A load balancer's id is one of its own.
#   is_cut_off        neither a peer nor a gateway answers, although a gateway used to
#   is_vip_unclaimed  a neighbor finds no holder of the VIP
#   is_conntrack_full
sub decide {
    my ($memory, $view) = @_;
    my ($round, $checks) = @$view{qw(round checks)};
    my $hung = is_failing($checks->{haproxy}) ? "HAProxy does not respond" : "";

    # A full table drops pings and health checks. Moving the VIPs would take along the traffic that filled it.
    $memory->{overloaded_until} = $round + rounds(15) if $view->{is_conntrack_full};
    return ($hung, "") if $round < ($memory->{overloaded_until} // 0);

    # The others have elected a new master by now, which must keep the VIPs when the network heals.
    $memory->{cut_off_for} = $view->{is_cut_off} ? ($memory->{cut_off_for} // 0) + 1 : 0;
    $memory->{cut_off_until} = $round + rounds(3) if $memory->{cut_off_for} >= rounds(3);
    my $cut_off = $round < ($memory->{cut_off_until} // 0) ? "this server was cut off from the network" : "";

    my $better = find_better_peer($view);
    my $rival = find_rival_master($view, $memory->{is_withdrawn});
    $memory->{rivaled_for} = $rival ? ($memory->{rivaled_for} // 0) + 1 : 0;
    $memory->{is_withdrawn} = $memory->{rivaled_for} >= rounds(2);
    return (
        $hung || $cut_off || ($better ? "$better->{id} can serve better" : ""),
        $memory->{is_withdrawn} ? "$rival->{id} serves the clients from the other side of a partition" : "",
    );
}

sub was_heard { my ($view, $round, $seconds) = @_; return defined $round && $view->{round} - $round < rounds($seconds) }

# A master moves only for a fault that it has now. A standby also ranks lower for a recent one.
sub find_better_peer {
    my ($view) = @_;
    my ($checks, $own) = @$view{qw(checks report)};
    return unless any { $_->{state} eq "bad" } values %$checks;
    my $faults = $own->{vrrp} eq "MASTER" ? current_faults($checks) : faults_in_report($own);
    # A report must be younger than the shortest fall time, or it could be from before a shared fault.
    for my $report (map { $_->{report} } grep { was_heard($view, $_->{direct}, 0.6) } @{ $view->{peers} }) {
        next if $report->{maintenance} || $report->{vrrp} !~ /^(?:MASTER|BACKUP)$/;
        return $report if serves_better($checks, $report, $faults);
    }
    return;
}

# Finds a master on the other side of a partition that should be the only one.
sub find_rival_master {
    my ($view, $is_withdrawn) = @_;
    my ($checks, $own) = @$view{qw(checks report)};
    return unless $is_withdrawn || $own->{vrrp} eq "MASTER";
    for my $peer (grep { !was_heard($view, $_->{direct}, 2) } @{ $view->{peers} }) {
        my $report = $peer->{report};
        next if $report->{vrrp} ne "MASTER" || $report->{haproxy} eq "bad";
        if (was_heard($view, $peer->{routed}, 3.5)) {
            next if serves_better($checks, $own, faults_in_report($report));
            # Of two equals, the one that sees more load balancers stays, because its side is the one that can have a quorum.
            my $has_precedence = ($report->{sees} <=> $own->{sees} || $own->{id} cmp $report->{id}) > 0;
            return $report if $is_withdrawn || $has_precedence || serves_better($checks, $report, faults_in_report($own));
        } elsif (($peer->{echoed} // 0) > max(map { $_ // 0 } @$peer{qw(direct routed)})) {
            # Echoes reach only a holder of the VIP, so the last one has to last. That risk is taken only for a fault.
            next if !was_heard($view, $peer->{echoed}, $is_withdrawn ? 600 : 3.5) || $view->{is_vip_unclaimed};
            my $faults = current_faults($checks);
            return $report if serves_better($checks, $report, $faults);
            # The larger side may still be electing its database, but this one never will.
            return $report if $report->{sees} > $own->{sees} && (any { /^backend:/ && $faults->{$_} } keys %$faults)
                && !serves_better($checks, $own, faults_in_report($report));
        }
    }
    return;
}

# sees_unplanned_failover(MEMORY, VIEW): whether the VIPs have just moved between two other load balancers, without a
# handover. The former master must be known to be gone, because its checker may only be late to report a handover.
sub sees_unplanned_failover {
    my ($memory, $view) = @_;
    my %heard = map { $_->{report}{id} => $_->{report} } grep { was_heard($view, $_->{direct}, 0.6) } @{ $view->{peers} };
    $memory->{maintenance_in}{$_} = $view->{round} for grep { $heard{$_}{maintenance} } keys %heard;
    delete $memory->{master} if $view->{report}{vrrp} eq "MASTER";
    my $former = $memory->{master} // "";
    my ($master) = grep { $_ ne $former && $heard{$_}{vrrp} eq "MASTER" } sort keys %heard or return 0;
    return 0 if $former && ($heard{$former} ? $heard{$former}{vrrp} eq "MASTER" : !$view->{silent}{$former});
    # Two standbys that take over at once are both master for a moment.
    my $was_settled = $former && !was_heard($view, $memory->{master_since}, 3);
    @$memory{qw(master master_since)} = ($master, $view->{round});
    return $was_settled && !was_heard($view, $memory->{maintenance_in}{$former}, 15);
}

1;
