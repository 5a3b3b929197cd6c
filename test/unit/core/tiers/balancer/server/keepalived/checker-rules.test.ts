import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, test } from "node:test";

const RULES = join(import.meta.dirname, "../../../../../../../core/tiers/balancer/server/keepalived/checker-rules.pl");

/**
 * Simulates the load balancers a, b and c, of which a is the master. `happens(NAME, WHAT, SECOND)` supplies the
 * faults. The first minute is healthy, and second 0 follows it. A line is printed whenever a verdict changes.
 */
const SIMULATION = String.raw`
srand(1);
my @names = qw(a b c);
my %node = map { $_ => { checks => {}, memory => {}, peers => {}, target => { kind => "gateway" }, said => "" } } @names;
for my $round (1 .. rounds(60 + $SECONDS)) {
    my $t = ($round - rounds(60)) / ROUNDS_PER_SECOND;
    for my $n (@names) {
        my $self = $node{$n};
        my $is = sub { $t > 0 && happens($n, $_[0], $t) };
        next if $is->("paused");
        my $now = ++$self->{round};
        for (qw(haproxy gateway:external-ipv4 route:external-ipv6 backend:db)) {
            record_result($self->{checks}{$_} //= new_check($_), $is->($_) ? 1 : 0);
        }
        $self->{target}{large_losses} = $is->("large-ping") ? $self->{target}{large_losses} + 1 : 0 if $now % rounds(1) == 1;
        record_result($self->{checks}{mtu} //= new_check("mtu"), judge_mtu($self->{target}));
        record_ping($self->{target}, $now, $is->("ping") ? "lost" : "answered");
        record_result($self->{checks}{loss} //= new_check("loss"), judge_loss($now, $self->{target}));
        my %report = (
            id => $n, vrrp => $n eq "a" || $is->("master") ? "MASTER" : "BACKUP", sees => $n eq "a" ? 0 : 1,
            maintenance => $is->("maintenance"), map { $_ => reported_state($self->{checks}{$_}) } keys %{ $self->{checks} },
        );
        $report{vrrp} = "FAULT" if $self->{memory}{is_withdrawn};
        $report{vrrp} = "BACKUP" if $is->("backup");
        delete $report{"route:external-ipv6"} if $is->("ipv4-only");
        my $view = {
            round => $now, checks => $self->{checks}, report => \%report, peers => [values %{ $self->{peers} }],
            silent => { map { $_ => $t > 0 && happens($_, "silent", $t) } @names },
            map { $_ => $is->($_) } qw(is_cut_off is_conntrack_full is_vip_unclaimed),
        };
        my ($degraded, $withdrawn) = decide($self->{memory}, $view);
        print "$t $n failover\n" if sees_unplanned_failover($self->{memory}, $view);
        my $verdict = $withdrawn ? "withdrawn" : $degraded ? "degraded" : "";
        print "$t $n ", $verdict || "normal", "\n" if $verdict ne $self->{said};
        $self->{said} = $verdict;
        for my $other (grep { $_ ne $n } @names) {
            my $path = $t > 0 && ($n eq "a" || $other eq "a") ? $PATH : "direct";
            next if $path eq "none" || ($path eq "echoed" && $node{$other}{said} eq "withdrawn");
            @{ $node{$other}{peers}{$n} }{ "report", $path } = (\%report, $node{$other}{round});
        }
    }
}`;

interface Change {
  second: number;
  who: string;
  verdict: string;
}

/**
 * @param condition a Perl expression that says whether the thing `$what` happens to load balancer `$n` in second `$t`
 * @param path how reports travel between a and the others from second 0 on
 */
function simulate(condition: string, { seconds = 120, path = "direct" } = {}): Change[] {
  const setup = `BEGIN { require $ARGV[0] } my ($SECONDS, $PATH) = (${seconds}, "${path}");
    sub happens { my ($n, $what, $t) = @_; return (${condition}) ? 1 : 0 }`;
  return execFileSync("perl", ["-we", `use strict; ${setup}${SIMULATION}`, RULES], { encoding: "utf8" })
    .split("\n")
    .filter(Boolean)
    .map((line) => line.split(" "))
    .map(([second, who, verdict]) => ({ second: Number(second), who: who!, verdict: verdict! }));
}

const verdictsOf = (name: string, changes: Change[]): string[] =>
  changes.filter(({ who }) => who === name).map(({ second, verdict }) => `${second} ${verdict}`);

/** Whether the master's priority was low for long enough that a standby took over. */
function movesVips(changes: Change[]): boolean {
  const own = changes.filter(({ who }) => who === "a");
  return own.some(
    ({ second, verdict }, index) => verdict !== "normal" && (own[index + 1]?.second ?? Infinity) - second >= 1,
  );
}

describe("the master gives way", () => {
  for (const [check, second] of [
    ["haproxy", 0.8],
    ["gateway:external-ipv4", 0.8],
    ["route:external-ipv6", 0.8],
    ["backend:db", 6],
  ] as const)
    test(`${second} s after its check ${check} fails`, () => {
      assert.deepEqual(simulate(`$n eq "a" && $what eq "${check}"`), [{ second, who: "a", verdict: "degraded" }]);
    });

  test("within 25 s of losing 30% of its packets", () => {
    const [first] = simulate(`$n eq "a" && $what eq "ping" && rand() < 0.3`);
    assert.ok(first?.who === "a" && first.second < 25, JSON.stringify(first));
  });

  test("within 10 s of losing only its large packets", () => {
    const [first] = simulate(`$n eq "a" && $what eq "large-ping"`);
    assert.ok(first?.who === "a" && first.second < 10, JSON.stringify(first));
  });

  test("for a fault of its own, in addition to one that all share", () => {
    const changes = simulate(`$what =~ /^gateway/ || ($n eq "a" && $what =~ /^route/ && $t > 10)`);
    assert.deepEqual(changes, [{ second: 10.8, who: "a", verdict: "degraded" }]);
  });

  test("to a standby with a lesser fault, if its HAProxy hangs", () => {
    const changes = simulate(`$n eq "a" ? $what eq "haproxy" && $t > 10 : $what =~ /^route/`);
    assert.deepEqual(verdictsOf("a", changes), ["10.8 degraded"]);
    assert.deepEqual(verdictsOf("b", changes), ["0.8 degraded", "10.8 normal"]);
  });

  test("for three seconds after it was cut off", () => {
    const changes = simulate(`$n eq "a" && $what eq "is_cut_off" && $t <= 10`, { path: "none" });
    assert.deepEqual(verdictsOf("a", changes), ["3 degraded", "13 normal"]);
  });
});

describe("the VIPs stay", () => {
  const ownFault = `$n eq "a" && $what =~ /^gateway/`;
  for (const [name, condition] of Object.entries({
    "if all lose the gateway": `$what =~ /^gateway/`,
    "if the standbys see a shared backend fail later and recover sooner": `$what eq "backend:db" && ($n eq "a" ? $t < 40 : $t > 4 && $t < 35)`,
    "if a shared backend flaps": `$what eq "backend:db" && ($t + ($n eq "a" ? 0 : 3)) % 20 < 10`,
    "if the gateway answers nobody's large pings": `$what eq "large-ping"`,
    "if all lose packets": `$what eq "ping" && rand() < 0.3`,
    "after one outage of the master's that has ended": `$n eq "a" && $what eq "ping" && $t < 5`,
    "if the master's checker is starved": `$n eq "a" && $what eq "paused" && rand() < 0.9`,
    "if starved standbys are late to report a shared fault": `$what =~ /^gateway/ || ($n ne "a" && $what eq "paused" && rand() < 0.8)`,
    "if the standbys' checkers are dead": `${ownFault} || ($n ne "a" && $what eq "paused")`,
    "if the standbys are in maintenance": `${ownFault} || ($n ne "a" && $what eq "maintenance")`,
    "if the master's conntrack table is full": `${ownFault} || ($n eq "a" && $what eq "is_conntrack_full")`,
    "if the standbys have a worse fault": `$n eq "a" ? $what =~ /^route/ : $what =~ /^gateway/`,
    "if the master's IPv6 fails before the standbys have any": `$n eq "a" ? $what =~ /^route/ : $what eq "ipv4-only"`,
  }))
    test(name, () => assert.equal(movesVips(simulate(condition, { seconds: 300 })), false));

  test("away from a standby whose fault keeps coming back, for longer each time", () => {
    const changes = simulate(`$n eq "b" && $what =~ /^gateway/ && $t % 30 < 2`);
    assert.deepEqual(verdictsOf("b", changes), [
      ...["0.8 degraded", "6.8 normal", "30.6 degraded", "41.8 normal"],
      ...["60.6 degraded", "81.8 normal", "90.6 degraded"],
    ]);
  });
});

describe("in a partition", () => {
  const twoMasters = `($n eq "b" && $what eq "master")`;
  const withoutQuorum = `${twoMasters} || ($n eq "a" && $what eq "backend:db")`;

  test("a master without a database keeps serving if it hears of no other", () => {
    assert.deepEqual(simulate(withoutQuorum, { path: "none" }), []);
  });

  for (const path of ["routed", "echoed"])
    test(`a master without a database withdraws on ${path} evidence`, () => {
      const changes = simulate(withoutQuorum, { path });
      assert.deepEqual(
        changes.map(({ who, verdict }) => `${who} ${verdict}`),
        ["a withdrawn"],
      );
      assert.ok(changes[0]!.second < 10);
    });

  test("it does not wait for the larger side to elect a database", () => {
    const changes = simulate(`${withoutQuorum} || ($what eq "backend:db" && $t < 25)`, { path: "echoed" });
    assert.deepEqual(changes, [{ second: 7.8, who: "a", verdict: "withdrawn" }]);
  });

  test("it returns when the other master is gone", () => {
    const routed = simulate(`${withoutQuorum} || ($n ne "a" && $what eq "paused" && $t > 30)`, { path: "routed" });
    assert.equal(verdictsOf("a", routed).at(-1), "33.6 normal");
    const echoed = simulate(`${withoutQuorum} || ($what eq "is_vip_unclaimed" && $t > 30)`, { path: "echoed" });
    assert.equal(verdictsOf("a", echoed).at(-1), "30.2 normal");
  });

  test("the larger side withdraws if only the smaller one has a database", () => {
    const changes = simulate(`${twoMasters} || ($n ne "a" && $what eq "backend:db")`, { path: "routed" });
    assert.deepEqual(
      ["a", "b"].map((name) => changes.findLast(({ who }) => who === name)?.verdict),
      ["normal", "withdrawn"],
    );
  });
});

describe("a drain ends", () => {
  const bTakesOver = `($t > 5 && ($n eq "b" && $what eq "master" || $n eq "a" && $what eq "backup"))`;

  test("if the master dies", () => {
    const changes = simulate(`${bTakesOver} || ($n eq "a" && $what =~ /paused|silent/ && $t > 4)`);
    assert.deepEqual(verdictsOf("c", changes), ["5.2 failover"]);
  });

  test("neither on a handover, nor while the master's checker is late to report one", () => {
    const handover = `${bTakesOver} || ($n eq "a" && $what eq "maintenance" && $t > 3)`;
    assert.deepEqual(simulate(handover), []);
    assert.deepEqual(simulate(`${handover} || ($n eq "a" && $what eq "paused" && $t < 8)`), []);
  });
});
