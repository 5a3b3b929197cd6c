import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, test } from "node:test";

const RULES = join(import.meta.dirname, "../../../../../../core/tiers/balancer/server/outlier-rules.pl");

/**
 * Simulates a group behind a load balancer, in steps of 0.1 s. The first 20 s are healthy, and second 0 follows them.
 * A line is printed whenever a server is ejected or returns.
 */
const SIMULATION = String.raw`
srand($SEED);
my (%memory, @open, @samples, %running, %is_ejected, %releases, $turn);
sub answer {
    my ($t, $server, $request) = @_;
    my ($status, $seconds) = $t > 0 ? respond($t, $server, $request) : ();
    return (final_status => $status // 200, ends_at => $t + ($seconds // 0.05 + rand(0.1)));
}
for my $step (-200 .. 10 * $SECONDS) {
    my $t = $step / 10;
    my @serving = grep { !$is_ejected{$_} && !is_down($t, $_) } @NAMES;
    for my $request (requests($t)) {
        my %request = (method => "GET", path => "/page", client => "one", %$request);
        my $server = (grep { $_ eq ($request{pin} // "") } @serving)[0] // $serving[$turn++ % (@serving || 1)] // next;
        push @open, { %request, server => $server, page => "http://site$request{path}", sent_at => $t, answer($t, $server, \%request) };
    }
    for my $server (sort keys %running) {
        for (grep { !$_->{status} } @{ $running{$server} }) {
            if ($_->{ends_at} <= $t) { $_->{status} = $_->{final_status} } else { $_->{seconds} = $t - $_->{sent_at} }
        }
        delete $running{$server} if record_probes(\%memory, $t, $server, @{ $running{$server} });
    }
    if ($step % 10 == 0) {
        push @samples, map {
            +{ %$_, at => $t, status => $_->{final_status}, seconds => $_->{ends_at} - $_->{sent_at}, is_repeatable => $_->{method} eq "GET" }
        } grep { $_->{ends_at} <= $t && $_->{final_status} ne "refused" } @open;
        @open = grep { $_->{ends_at} > $t } @open;
        @samples = grep { $_->{at} > $t - SAMPLE_SECONDS() } @samples;
        my %servers = map { $_ => { state => $is_ejected{$_} || is_down($t, $_) ? "out" : "up", open => 0 } } @NAMES;
        if (needs_releases(\%memory)) { $releases{$_} = [release($t, $_)] for @NAMES }
        @{ $servers{$_} }{qw(release release_age)} = @{ $releases{$_} // [] } for @NAMES;
        $servers{ $_->{server} }{open}++ for @open;
        review_group(\%memory, { now => $t, servers => \%servers, samples => \@samples, homes => ["http://site/"] });
        my %now = map { $_ => 1 } list_ejected(\%memory);
        print "$t ", $now{$_} ? "eject" : "return", " $_\n" for grep { !$now{$_} != !$is_ejected{$_} } @NAMES;
        %is_ejected = %now;
    }
    for my $server (grep { !$running{$_} } sort keys %{ $memory{cases} }) {
        my @probes = plan_probes(\%memory, $t, $server) or next;
        for my $probe (@probes) {
            my $path = $probe->{page} =~ s{http://site}{}r;
            print "$t probe $path\n";
            %$probe = (%$probe, sent_at => $t, answer($t, $probe->{server}, { method => "GET", path => $path, is_probe => 1 }));
        }
        $running{$server} = \@probes;
    }
}`;

/** The fields are Perl expressions of the second `$t`, the server `$s`, and the request `$r` with its `$path`. */
interface Scenario {
  /** The status and the seconds of a response, or `()` for a normal one. */
  response: string;
  /** The requests of one step. `pin` names the server in a request's cookie. */
  requests?: string;
  /** Whether a server fails its health check. */
  down?: string;
  /** A server's release, and the seconds since it switched to it. */
  release?: string;
  servers?: string;
  seconds?: number;
  seed?: number;
}

function simulate(scenario: Scenario): { second: number; event: string }[] {
  const { response, requests = "{}", down = "0", servers = "a b c", seconds = 45, seed = 1 } = scenario;
  const { release = `"one", 5` } = scenario;
  const setup = `BEGIN { require $ARGV[0] } my ($SECONDS, $SEED, @NAMES) = (${seconds}, ${seed}, qw(${servers}));
    sub respond { my ($t, $s, $r) = @_; my $path = $r->{path}; return (${response}) }
    sub requests { my ($t) = @_; return (${requests}) }
    sub release { my ($t, $s) = @_; return (${release}) }
    sub is_down { my ($t, $s) = @_; return (${down}) }`;
  const script = `use strict; $SIG{__WARN__} = sub { die @_ }; ${setup}${SIMULATION}`;
  return [...execFileSync("perl", ["-we", script, RULES], { encoding: "utf8" }).matchAll(/^(\S+) (.*)/gm)].map(
    ([, second, event]) => ({ second: Number(second), event: event! }),
  );
}

const listChanges = (scenario: Scenario) => simulate(scenario).filter(({ event }) => !event.startsWith("probe"));
const listEvents = (scenario: Scenario): string[] => listChanges(scenario).map(({ event }) => event);
const listProbedPaths = (scenario: Scenario): string[] =>
  simulate(scenario).flatMap(({ event }) => /^probe (.*)/.exec(event)?.[1] ?? []);

const FAILS = `$s eq "a" ? 500 : ()`;
const MANY_POSTS = `map { +{ method => "POST", client => int rand 200 } } 1 .. 2`;

describe("a sick server is ejected, and stays out", () => {
  const scenarios: Record<string, Scenario & { within?: number }> = {
    "it fails every page": { response: FAILS },
    "it is slow": { response: `$s eq "a" ? (200, 2) : ()` },
    "its pages hang, except the home page": { response: `$s eq "a" && $path ne "/" ? (504, 60) : ()` },
    "one of twenty pages hangs": {
      response: `$s eq "a" && $path eq "/7" ? (504, 60) : ()`,
      requests: `map { +{ path => "/" . int rand 20 } } 1 .. 4`,
      within: 15,
      seconds: 20,
    },
    "it fails half of its requests": { response: `$s eq "a" && rand() < 0.5 ? 500 : ()`, within: 20 },
    "a rollout has left it with a bad release": { response: FAILS, release: `$s eq "a" ? "bad" : "good", 3600` },
    "it has one peer": { response: FAILS, servers: "a b" },
    "there is one request a second": { response: FAILS, requests: `$t == int $t ? {} : ()` },
    "all visitors are pinned to it": { response: FAILS, requests: `{ pin => "a" }` },
    "no URL is requested twice": {
      response: `$s eq "a" && $path ne "/" ? 500 : ()`,
      requests: `{ path => "/item/$t?n=$t" }`,
    },
    "another URL fails everywhere": {
      response: `$path =~ /broken/ || ($s eq "a" && $path ne "/") ? 500 : ()`,
      requests: `{}, { path => "/broken/$t", pin => "a" }, { path => "/broken/$t", pin => "b" }`,
    },
    "it fails only POST requests, of many clients": {
      response: `$s eq "a" && !$r->{is_probe} ? 500 : ()`,
      requests: MANY_POSTS,
      seconds: 30,
    },
  };
  for (const [name, { within = 10, ...scenario }] of Object.entries(scenarios))
    test(name, () => {
      const changes = listChanges(scenario);
      assert.deepEqual(
        changes.map(({ event }) => event),
        ["eject a"],
      );
      assert.ok(changes[0]!.second <= within, `after ${changes[0]!.second} simulated seconds`);
    });

  test("as is a second one in a larger group", () => {
    const events = listEvents({ response: `$s =~ /[ad]/ ? 500 : ()`, servers: "a b c d e f" });
    assert.deepEqual(events.sort(), ["eject a", "eject d"]);
  });
});

describe("nobody is ejected", () => {
  const pinned = (path: string): string => `{}, map { +{ path => "${path}", pin => "a", client => rand } } 1 .. 2`;
  const scenarios: Record<string, Scenario> = {
    "all servers fail": { response: "500" },
    "a shared fault reaches the servers one after another": { response: `$t > 3 * ($s ne "a") ? 500 : ()` },
    "a bad release is rolled out": {
      response: `$t > 15 * index("abc", $s) ? 500 : ()`,
      requests: `{}, ${MANY_POSTS}`,
      release: `$t > 15 * index("abc", $s) ? ("bad", 5) : ("good", 3600)`,
    },
    "most servers fail": { response: `$s ne "c" ? 500 : ()` },
    "a database failover ends later for one server": {
      response: `$t < 8 ? (200, 8.1 - $t) : $s eq "a" && $t < 15 ? 500 : ()`,
    },
    "a rare URL fails in the release that one server has": {
      response: `$s eq "a" && $path eq "/rare" ? 500 : ()`,
      requests: `({}) x 3, rand() < 0.05 ? { path => "/rare" } : ()`,
    },
    "round robin sends a failing URL to one server": {
      response: `$path eq "/broken" ? 500 : ()`,
      requests: `{ path => "/broken" }, {}, {}`,
    },
    "pinned visitors request a failing URL": { response: `$path eq "/x" ? 500 : ()`, requests: pinned("/x") },
    "pinned visitors request a slow page": { response: `$path eq "/x" ? (200, 2.5) : ()`, requests: pinned("/x") },
    "pinned visitors hold long polls": { response: `$path eq "/x" ? (200, 30) : ()`, requests: pinned("/x") },
    "pinned visitors request a page that fails at random": {
      response: `$path eq "/x" && rand() < 0.4 ? 500 : ()`,
      requests: pinned("/x"),
      servers: "a b",
      seconds: 120,
    },
    "a pinned visitor makes a healthy page fail with a header": {
      response: `$r->{is_hostile} ? 500 : ()`,
      requests: `{ client => rand }, ({ pin => "a", is_hostile => 1 }) x 3`,
    },
    "saturated cores delay all servers at random, for ten minutes": {
      response: "(200, -0.5 * log(1 - rand))",
      seconds: 600,
    },
    "one server stalls for three seconds at a time": { response: `$s eq "a" && $t % 20 < 3 ? (200, 3 - $t % 20) : ()` },
    "the only peer is down": { response: FAILS, servers: "a b", down: `$s eq "b"` },
  };
  for (const [name, scenario] of Object.entries(scenarios))
    test(name, () => assert.deepEqual(listChanges(scenario), []));
});

describe("an ejected server returns", () => {
  const scenarios: Record<string, Scenario> = {
    "when it works again": { response: `$s eq "a" && $t < 30 ? 500 : ()` },
    "when its peers fail too": { response: `$s eq "a" || $t > 30 ? 500 : ()` },
    "when its peers are down": { response: FAILS, down: `$s ne "a" && $t > 30` },
    "when it restarts": { response: `$s ne "a" ? () : $t < 30 ? 500 : $t < 34 ? "refused" : ()` },
  };
  for (const [name, scenario] of Object.entries(scenarios))
    test(name, () => {
      const changes = listChanges(scenario);
      assert.deepEqual(
        changes.map(({ second, event }) => `${event} ${second > 30 && second <= 40}`),
        ["eject a false", "return a true"],
      );
    });

  test("later after each relapse, if no probe shows its fault", () => {
    const changes = listChanges({
      response: `$s eq "a" && !$r->{is_probe} ? 500 : ()`,
      requests: MANY_POSTS,
      seconds: 120,
    });
    const [first, back, second, backAgain] = changes.map((change) => change.second) as [number, number, number, number];
    assert.deepEqual([back - first, backAgain - second], [30, 60]);
  });
});

test("whatever the servers do, no more are ejected than serve", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const ejected = new Set<string>();
    const response = `(int($t / 12) * ${seed} + ord $s) % 5 == 0 ? 500 : ()`;
    for (const event of listEvents({ response, servers: "a b c", seconds: 100, seed })) {
      if (event.startsWith("eject")) ejected.add(event.at(-1)!);
      else ejected.delete(event.at(-1)!);
      assert.ok(ejected.size <= 1, `seed ${seed}: ${[...ejected].join()}`);
    }
  }
});

describe("probes", () => {
  test("are not sent while all is well", () => assert.deepEqual(listProbedPaths({ response: "()" }), []));

  test("repeat no POST, no slow page, and no URL that worked and was requested once", () => {
    const requests = `{}, { path => "/order", method => "POST" }, { path => "/once/$t" }, { path => "/send?to=$t" }, { path => "/poll" }`;
    const response = `$path eq "/poll" ? (200, 5) : $s eq "a" ? (200, 2) : ()`;
    assert.deepEqual(
      new Set(listProbedPaths({ response, requests, servers: "a b" })),
      new Set(["/", "/page", "/send"]),
    );
  });
});
