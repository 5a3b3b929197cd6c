#!/usr/bin/perl
# Decides which servers of one group to eject, because they do clearly worse than their peers. It does no I/O;
# outliers.pl supplies the observations.
#
# A visitor can choose both the request and the server, so real traffic only raises a suspicion. A probe then requests
# the same page from the suspect and from two typical peers, the controls. These invariants hold:
#
#   - A server is ejected only if it keeps failing a page that the controls never fail, or if it fails many clients.
#   - No more servers are ejected than remain in rotation.
#   - A server returns when it passes the probes, when the controls fail them too, or when it restarts.
#
# MEMORY is a hash that is kept between calls. Its `cases` has an entry for each server that is suspected or ejected.
# A page is a URL, and a route is a method with a URL but no query.
# A PROBE has a server, a page, the seconds that it has taken so far, and once it has ended, a status:
# that of HTTP, "refused" or "broken".
use strict;
use warnings;
use feature "signatures";
no warnings "experimental::signatures";
use List::Util qw(all any first max min sum0);

sub SAMPLE_SECONDS() { 15 }    # how long a response counts
my $RECENT_SECONDS = 5;
my $MIN_SHARE = 0.1;           # of responses; less is noise
my ($SLOW_SECONDS, $SLOW_FACTOR) = (1, 4);
my $MAX_PAGE_SECONDS = 3;      # a page that takes the controls longer says nothing
my ($MIN_STRIKES, $MIN_STRIKE_SECONDS) = (8, 4); # failed probes, and the time that they must span
my $MIN_VISITS = 3;            # of a page, before a probe may repeat it
my $MIN_CLIENTS = 5;           # for an ejection that no probe confirms
my $MIN_PASSES = 8;            # consecutive probes, before a server returns
my $ROLLOUT_SECONDS = 600;     # after the last switch; a rollout that takes longer has stopped
my $MAX_SUSPECTS = 3;          # that are probed at once

sub slow_limit (@peer_seconds) { return max($SLOW_SECONDS, map { $SLOW_FACTOR * $_ } @peer_seconds) }
sub median (@values) { return (sort { $a <=> $b } @values)[@values / 2] }
sub is_error ($response) { return ($response->{status} // "") !~ /^[1-4]/ }
sub is_troubled ($sample) { return is_error($sample) || $sample->{seconds} > $MAX_PAGE_SECONDS }
sub without_query ($page) { return $page =~ s/\?.*//r }
sub uniq (@items) { my %seen; return grep { !$seen{$_}++ } @items } # List::Util lacks it on the oldest hosts
sub take ($count, @items) { return @items[0 .. min($count, scalar @items) - 1] }
sub count_clients (@samples) { return scalar uniq(map { $_->{client} } @samples) }

sub group_by ($key, @items) {
    my %groups;
    push @{ $groups{ $key->($_) } }, $_ for @items;
    return %groups;
}

sub list_ejected ($memory) { return grep { $memory->{cases}{$_}{reason} } sort keys %{ $memory->{cases} } }

sub list_serving ($memory) { return grep { !($memory->{cases}{$_} && $memory->{cases}{$_}{reason}) } @{ $memory->{up} } }

sub can_spare_server ($memory) { return list_ejected($memory) + 1 <= list_serving($memory) - 1 }

sub close_case ($memory, $now, $server) {
    delete $memory->{cases}{$server};
    $memory->{cleared_at}{$server} = $now;
    return;
}

# The least time out of rotation doubles with each relapse, so that visitors do not follow a fault that comes and goes.
sub eject ($memory, $now, $server, $seconds, %case) {
    return close_case($memory, $now, $server) unless can_spare_server($memory);
    my $relapses = $memory->{ejections}{$server} = [grep({ $_ > $now - 900 } @{ $memory->{ejections}{$server} }), $now];
    $memory->{cases}{$server} = { %case, passes => 0, shared => 0, next_at => $now, until => $now + $seconds * 2**min(4, $#$relapses) };
    return;
}

sub is_rolling_out (@servers) {
    my @known = grep { $_->{release} } @servers;
    return uniq(map { $_->{release} } @known) > 1 && any { $_->{release_age} < $ROLLOUT_SECONDS } @known;
}

sub needs_releases ($memory) { return any { %{ $memory->{$_} // {} } } qw(cases failing_since rollout) }

# The peers around the median, so that most peers do at least as well as the controls. During a rollout, a suspect is
# compared only with servers that run the same release.
sub choose_controls ($memory, $server) {
    my $trouble = $memory->{trouble};
    my $release_of = (any { $_ eq $server } list_ejected($memory)) ? {} : $memory->{rollout};
    my @comparable = grep { $_ ne $server && ($release_of->{$_} // "") eq ($release_of->{$server} // "") } list_serving($memory);
    my @peers = sort { $trouble->{$a} <=> $trouble->{$b} } @comparable;
    return @peers < 3 ? @peers : @peers[@peers / 2 - 1, @peers / 2];
}

# How many more requests a server has had open for two seconds than it had before. They may be hanging.
sub count_stuck ($history) { return @$history < 3 ? 0 : max(0, min(@$history[-2, -1]) - min(@$history)) }

sub route_of ($sample) { return $sample->{route} //= "$sample->{method} " . without_query($sample->{page}) }

# Returns a function that describes how the controls serve the route of a sample, or returns undef if they have not.
sub summarize_controls ($view, @controls) {
    my $by_route = $view->{by_route} //= { group_by(\&route_of, @{ $view->{samples} }) };
    my %is_control = map { $_ => 1 } @controls;
    my %summaries;
    return sub ($sample) {
        my $route = route_of($sample);
        return $summaries{$route} if exists $summaries{$route};
        my @seen = grep { $is_control{ $_->{server} } } @{ $by_route->{$route} // [] };
        return $summaries{$route} = !@seen ? undef : {
            is_troubled => grep({ is_troubled($_) } @seen) >= $MIN_SHARE * @seen,
            seconds     => median(map { $_->{seconds} } @seen),
            clients     => count_clients(@seen),
        };
    };
}

# Chooses the pages to probe: those that failed on the suspect, those that its peers have served most often since it
# last did, and a home page. A GET may have side effects, so a path that worked must be one that visitors repeat anyway,
# and so must a query.
sub choose_pages ($memory, $view, $server, $usual, @worse) {
    my $is_comparable = sub ($sample) { !($usual->($sample) // {})->{is_troubled} };
    my @gets = grep { $_->{is_repeatable} && $is_comparable->($_) } @{ $view->{samples} };
    my (%visits, %missed);
    $visits{$_}++ for map { uniq($_->{page}, without_query($_->{page})) } @gets;
    my $page_of = sub ($sample) { $visits{ $sample->{page} } >= $MIN_VISITS ? $sample->{page} : without_query($sample->{page}) };
    my $is_popular = sub ($sample) { $usual->($sample) && $visits{ $page_of->($sample) } >= $MIN_VISITS };
    for my $sample (grep { !is_troubled($_) && $is_popular->($_) } @gets) {
        my $page = $page_of->($sample);
        $missed{$page} = $sample->{server} eq $server ? 0 : ($missed{$page} // 0) + 1;
    }
    my @failed = grep { $_->{is_repeatable} } reverse @worse;
    my $take_allowed = sub ($count, @pages) { take($count, grep { !$memory->{excused_until}{$_} } uniq(@pages)) };
    return uniq(
        $take_allowed->(2, map { $page_of->($_) } grep({ $is_popular->($_) } @failed), grep { is_error($_) } @failed),
        $take_allowed->(2, sort { $missed{$b} <=> $missed{$a} || $a cmp $b } keys %missed),
        $take_allowed->(1, grep { $is_comparable->({ method => "GET", page => $_ }) } @{ $view->{homes} }),
    );
}

# Whether a server still fails most of its clients on routes that the controls serve to many. This finds the faults that
# a probe cannot repeat, such as those of a POST or behind a login.
sub fails_many_clients ($now, $usual, $recent, $worse) {
    my @failed = grep { is_error($_) && $usual->($_) } @$worse;
    return 0 if !@failed || $failed[-1]{at} < $now - 1.5;
    my %peers_clients = map { route_of($_) => $usual->($_)->{clients} } @failed;
    my $all_clients = count_clients(grep { $peers_clients{ route_of($_) } } @$recent);
    return count_clients(@failed) >= max($MIN_CLIENTS, $all_clients / 2) && sum0(values %peers_clients) >= $MIN_CLIENTS;
}

sub examine_server ($memory, $view, $server) {
    my $now = $view->{now};
    my $failing_since = delete $memory->{failing_since}{$server};
    my @controls = choose_controls($memory, $server) or return;
    my @recent = grep { $_->{at} > $now - $RECENT_SECONDS } @{ $view->{by_server}{$server} // [] };
    my ($stuck, @peers_stuck) = map { count_stuck($memory->{open}{$_}) } $server, @controls;
    my $is_stuck = $stuck > 2 * max(@peers_stuck) && ($stuck >= 3 || !any { $_->{at} > $now - 2 } @recent);
    my @doubtful = grep { is_error($_) || $_->{seconds} > $SLOW_SECONDS } @recent;
    return if !$is_stuck && !@doubtful;

    my $usual = summarize_controls($view, @controls);
    my @worse = grep {
        my $summary = $usual->($_);
        !$memory->{excused_until}{ without_query($_->{page}) }
            && (!$summary || !$summary->{is_troubled} && (is_error($_) || $_->{seconds} > slow_limit($summary->{seconds})));
    } @doubtful;
    my $is_worse = @worse && @worse >= $MIN_SHARE * @recent;
    if ($is_worse && fails_many_clients($now, $usual, \@recent, \@worse)) {
        my $since = $memory->{failing_since}{$server} = $failing_since // $now;
        my @case = (reason => "it fails most of its clients, and its peers do not", pages => [take(1, @{ $view->{homes} })], is_unproven => 1);
        return eject($memory, $now, $server, 30, @case) if $now - $since >= $MIN_STRIKE_SECONDS + 1;
    }

    my $cleared_at = $memory->{cleared_at}{$server} // -1e9;
    return if $memory->{cases}{$server} || $now < $cleared_at + 1 || keys(%{ $memory->{cases} }) - list_ejected($memory) >= $MAX_SUSPECTS;
    return unless $is_stuck || ($is_worse && $worse[-1]{at} > $cleared_at - 1);
    my @pages = choose_pages($memory, $view, $server, $usual, @worse) or return;
    $memory->{cases}{$server} = { pages => \@pages, strikes => [], next_at => $now };
    return;
}

# review_group(MEMORY, VIEW): call it once a second. VIEW has:
#
#   now      seconds on a monotonic clock
#   servers  by name: `open` requests, and a `state`, which is "up", "drained" by an operator, or else "out". If
#            known, also its `release` and `release_age` in seconds, which must be fresh while needs_releases is true.
#   samples  the responses of the last SAMPLE_SECONDS, oldest first: at, server, client, method, page, status, seconds,
#            and is_repeatable if a probe may request the page
#   homes    the home pages that a probe may request
sub review_group ($memory, $view) {
    my ($now, $servers) = @$view{qw(now servers)};
    my $excused = $memory->{excused_until} //= {};
    delete @$excused{ grep { $excused->{$_} <= $now } keys %$excused };
    $memory->{up} = [grep { $servers->{$_}{state} eq "up" } sort keys %$servers];
    $memory->{rollout} = is_rolling_out(values %$servers) ? { map { $_ => $servers->{$_}{release} } keys %$servers } : {};
    $memory->{open} = { map { $_ => [@{ $memory->{open}{$_} // [0] }, $servers->{$_}{open}] } keys %$servers };
    splice(@$_, 0, -7) for grep { @$_ > 7 } values %{ $memory->{open} };
    $view->{by_server} = { group_by(sub ($sample) { $sample->{server} }, @{ $view->{samples} }) };
    $memory->{trouble} = { map {
        my @own = @{ $view->{by_server}{$_} // [] };
        $_ => (count_stuck($memory->{open}{$_}) + grep { is_error($_) || $_->{seconds} > $SLOW_SECONDS } @own) / (@own + 1);
    } keys %$servers };

    for my $server (sort keys %{ $memory->{cases} }) {
        my ($case, $state) = ($memory->{cases}{$server}, $servers->{$server} ? $servers->{$server}{state} : "drained");
        my $is_over = $case->{reason}
            ? $state eq "drained" || ($now >= $case->{until} && ($case->{is_unproven} || $case->{passes} >= $MIN_PASSES))
            : $state ne "up";
        close_case($memory, $now, $server) if $is_over;
    }
    close_case($memory, $now, (list_ejected($memory))[0]) while list_ejected($memory) > list_serving($memory);
    my @candidates = can_spare_server($memory) ? list_serving($memory) : ();
    $memory->{failing_since} = { map { $_ => $memory->{failing_since}{$_} } @candidates };
    examine_server($memory, $view, $_) for @candidates;
    return;
}

# plan_probes(MEMORY, NOW, SERVER): returns the probes to send now for this server's case, all at once.
sub plan_probes ($memory, $now, $server) {
    my $case = $memory->{cases}{$server};
    return if !$case || $now < $case->{next_at};
    my @controls = choose_controls($memory, $server) or return close_case($memory, $now, $server);
    $case->{started_at} = $now;
    $case->{next_at} = $now + ($case->{reason} ? 2 : 1);
    # The controls get twice the suspect's probes, so that a page that fails at random fails there first.
    my @servers = $case->{reason} ? ($server, $server, @controls)
        : @{ $case->{strikes} } ? (($server) x 3, (@controls) x (6 / @controls))
        : ($server, @controls);
    return map { my $page = $_; map { +{ server => $_, page => $page, seconds => 0 } } @servers } @{ $case->{pages} };
}

# Returns nothing while it is too early to tell. Otherwise, whether the controls failed, and the server's failed probes.
sub judge_page ($server, @probes) {
    my @own = grep { $_->{server} eq $server } @probes;
    my @controls = grep { $_->{server} ne $server } @probes;
    return { is_shared => 1, failed => [grep { is_error($_) } @own] }
        if any { $_->{seconds} > $MAX_PAGE_SECONDS || ($_->{status} && is_error($_)) } @controls;
    return unless all { $_->{status} } @controls;
    my $limit = slow_limit(map { $_->{seconds} } @controls);
    return unless all { $_->{status} || $_->{seconds} > $limit } @own;
    return { failed => [grep { is_error($_) || $_->{seconds} > $limit } @own] };
}

sub follow_up ($memory, $now, $server, $verdict) {
    my $case = $memory->{cases}{$server};
    $case->{passes} = @{ $verdict->{failed} } ? 0 : $case->{passes} + 2;
    $case->{shared} = $verdict->{is_shared} && !$case->{is_unproven} ? $case->{shared} + 1 : 0;
    return $case->{shared} >= 2 ? close_case($memory, $now, $server) : ();
}

sub weigh_strikes ($memory, $now, $server, %verdicts) {
    my $case = $memory->{cases}{$server};
    $memory->{excused_until}{$_} = $now + 10 for grep { $verdicts{$_}{is_shared} } keys %verdicts;
    my @comparable = grep { !$verdicts{$_}{is_shared} } @{ $case->{pages} };
    my $page = first { @{ $verdicts{$_}{failed} } } @comparable;
    my $strikes = $case->{strikes};
    if (!defined $page) {
        return @comparable && @$strikes && $now - $strikes->[-1] < 3 ? () : close_case($memory, $now, $server);
    }
    $case->{pages} = [$page];
    push @$strikes, ($case->{started_at}) x @{ $verdicts{$page}{failed} };
    return if @$strikes < $MIN_STRIKES || $now - $strikes->[0] < $MIN_STRIKE_SECONDS;
    my $status = $verdicts{$page}{failed}[0]{status} // "";
    my $outcome = $status =~ /^5/ ? "gets status $status" : $status eq "broken" ? "gets no response" : "is slow";
    return eject($memory, $now, $server, 10, pages => [$page], reason => without_query($page) . " $outcome there, but not on its peers");
}

# record_probes(MEMORY, NOW, SERVER, PROBE…): returns whether the probes have shown all that they can.
sub record_probes ($memory, $now, $server, @probes) {
    my $case = $memory->{cases}{$server};
    return 1 unless $case && $case->{started_at};
    # A server that refuses connections is stopped or draining, which is a matter for its health check.
    if (my @refused = grep { ($_->{status} // "") eq "refused" } @probes) {
        close_case($memory, $now, $server) if !$case->{reason} || any { $_->{server} eq $server } @refused;
        return 1;
    }
    my %by_page = group_by(sub ($probe) { $probe->{page} }, @probes);
    my %verdicts = map { $_ => scalar judge_page($server, @{ $by_page{$_} }) } keys %by_page;
    return 0 unless all { $_ } values %verdicts;
    if ($case->{reason}) { follow_up($memory, $now, $server, values %verdicts) } else { weigh_strikes($memory, $now, $server, %verdicts) }
    return 1;
}

1;
