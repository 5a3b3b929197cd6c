import assert from "node:assert/strict";
import { test } from "node:test";
import { formatStatus, listStatusSections } from "../../../../commands/status/formatStatus.ts";
import { renderStatusPage } from "../../../../commands/status/page/renderStatusPage.ts";
import { parseAcmeStatusLine } from "../../../../commands/verify/gather/facts.ts";
import { evaluateObservations } from "../../../../commands/verify/verify.ts";
import { type StatusObservations, summarizeStatus } from "../../../../commands/status/status.ts";
import { getServerFacts } from "../verify/fixtures/editObservations.ts";
import { createDeployedCluster, createHealthyObservations, MASTER, NOW } from "../verify/fixtures/cluster.ts";

const CLUSTER = createDeployedCluster();
const DATABASES = ["dev-db-dc1", "dev-db-dc2", "dev-db-dc3"];

/** A healthy cluster, except that every load balancer reports these states for the three databases. */
function observe(databaseStates = ["UP", "UP", "UP"]) {
  const seen = createHealthyObservations(CLUSTER);
  for (const { facts } of seen.inspections.filter(({ machine }) => machine.role === "load-balancer"))
    facts.backends = [
      { backend: "web", server: "dev-app-dc1-1", status: "UP" },
      { backend: "web", server: "dev-app-dc2-1", status: "DRAIN" },
      { backend: "web", server: "BACKEND", status: "UP" },
      ...DATABASES.map((server, index) => ({ backend: "database", server, status: databaseStates[index]! })),
    ];
  return seen;
}

const summarize = (observations: StatusObservations) => summarizeStatus(CLUSTER, observations, NOW);
const screen = (observations: StatusObservations): string => formatStatus("dev", summarize(observations), NOW);
const roles = (observations: StatusObservations): string[] => summarize(observations).databases.map(({ role }) => role);

test("shows the VIP holder, backends, database roles, certificates and last backups", () => {
  const seen = observe();
  const twoHoursAgo = String(NOW.getTime() / 1000 - 7200);
  getServerFacts(seen, "dev-db-dc1").backup = new Map([["trouble", "connection refused"]]);
  getServerFacts(seen, "dev-db-dc2").backup = new Map(Object.entries({ newest: twoHoursAgo, "newest-blog": "0" }));
  const { vips } = summarize(seen);
  assert.deepEqual(
    vips.map(({ holders }) => holders),
    [[MASTER], [MASTER], [MASTER]],
  );
  const text = screen(seen);
  assert.match(text, /^ {2}2001:db8:45:67bb::1 +dev-lb-dc1$/m);
  assert.match(text, /reported by dev-lb-dc1\)\n {2}web +1\/2 up +dev-app-dc2-1 DRAIN\n {2}database +3\/3 up\n/);
  assert.match(text, /dev-db-dc1 +writer +healthy\n +dev-db-dc2 +replica +healthy/);
  assert.match(text, /www +expires on \d{4}-\d\d-\d\d, in \d+ days/);
  assert.match(text, /Last backup\n {2}database +2026-12-01 10:00 UTC, 2\.0 hours ago\n {2}database blog +none yet$/);
});

test("status and verify show a service in maintenance by its newest record, and expect its 503", () => {
  const seen = observe();
  const record = { service: "web", isOn: true, at: NOW.getTime() / 1000, who: "ann" };
  getServerFacts(seen, MASTER).maintenance = [{ ...record, isOn: false, at: record.at - 1 }];
  assert.equal(summarize(seen).maintenance, undefined);
  getServerFacts(seen, "dev-lb-dc2").maintenance = [record];
  assert.deepEqual(summarize(seen).maintenance, [{ service: "web", since: "2026-12-01T12:00:00Z", who: "ann" }]);
  assert.match(screen(seen), /maintenance\n +web .*ann/);
  seen.urlProbes[0]!.status = 503;
  assert.deepEqual(
    evaluateObservations(CLUSTER, seen, NOW).flatMap(({ check, where, severity }) =>
      check === "outside" ? [[where, severity]] : [],
    ),
    [["web", "warning"]],
  );
});

test("status and verify report ACME problems, with the earliest expiry on any load balancer", () => {
  const seen = observe();
  const setAcme = (server: string, state: string, days: number, rest: string): void => {
    getServerFacts(seen, server).acme = [
      parseAcmeStatusLine(`shop ${state} ${NOW.getTime() / 1000 + days * 86400} ${rest}`),
    ];
  };
  const severities = (): string[] =>
    evaluateObservations(CLUSTER, seen, NOW)
      .filter(({ what }) => what === "shop")
      .map(({ severity }) => severity);
  setAcme("dev-lb-dc1", "issued", 80, "AA ");
  setAcme("dev-lb-dc2", "issued", 80, "AA ");
  assert.deepEqual(severities(), []);
  assert.doesNotMatch(screen(seen), /PROBLEM/);
  setAcme("dev-lb-dc2", "issued", 50, "BB ");
  setAcme("dev-lb-dc3", "due", 20, "CC the last order failed: rate limited");
  assert.deepEqual(severities(), ["warning", "drift"]);
  assert.match(
    screen(seen),
    /shop +expires .* in 20 days\n.*dc2: the newer .*\n +shop +PROBLEM: dev-lb-dc3: .*rate limited/,
  );
  setAcme("dev-lb-dc2", "due", -1, "BB ");
  assert.deepEqual(severities(), ["drift", "drift"]);
});

test("without monitoring, the page shows each datacenter's servers and what is wrong with them", () => {
  const renderText = (observations: StatusObservations): string => {
    const status = summarize(observations);
    const page = renderStatusPage({
      stack: "dev",
      now: NOW,
      status,
      sections: listStatusSections(status, NOW),
      history: undefined,
    });
    return page.replace(/(\s*<[^>]*>\s*)+/g, "|");
  };
  const seen = observe();
  assert.match(
    renderText(seen),
    /no problems found.*\|dc1\|dev-lb-dc1\|Load balancer\|active\|.*Database\|writer\|dc2\|.*out of rotation.*records no metrics/,
  );
  getServerFacts(seen, "dev-lb-dc2").units.get("keepalived.service")!.active = "failed";
  assert.match(screen(seen), /Server problems\n +dev-lb-dc2 +keepalived/);
  assert.match(renderText(seen), /needs attention.*dev-lb-dc2: keepalived.service is not running \(failed\)/);
  assert.match(
    renderText({ inspections: [], unreachable: [] }),
    /needs attention\|0 of 9.*held by no reachable server/,
  );
});

test("the writer is the recorded server while it is up, and otherwise the first server that is up", () => {
  assert.deepEqual(roles({ ...observe(), recordedWriter: "dev-db-dc3" }), ["replica", "replica", "writer"]);
  const seen = observe(["DOWN", "UP", "UP"]);
  getServerFacts(seen, "dev-db-dc1").database.clear();
  assert.deepEqual(roles({ ...seen, recordedWriter: "dev-db-dc1" }), ["unknown", "writer", "replica"]);
});

test("unreachable servers are listed, and do not hide the others", () => {
  const lost = [MASTER, "dev-db-dc3"];
  const text = screen({
    inspections: observe().inspections.filter(({ machine }) => !lost.includes(machine.name)),
    unreachable: lost.map((name) => ({ name, reason: "Connection timed out" })),
  });
  assert.match(text, /no reachable holder[^]*reported by dev-lb-dc2[^]*dev-db-dc1 +writer/);
  assert.match(text, /dev-db-dc3 +unknown +unreachable/);
  for (const name of lost) assert.match(text, new RegExp(`^${name} is down`, "m"));
  assert.match(text, /ha-cluster verify --stack dev$/);
});

test("a silent datacenter is reported as one outage, unless a server answers or no load balancer does", () => {
  const lose = (pattern: RegExp, reason: string): string => {
    const { inspections } = observe();
    const lost = inspections.filter(({ machine }) => pattern.test(machine.name));
    return screen({
      inspections: inspections.filter((each) => !lost.includes(each)),
      unreachable: lost.map(({ machine }) => ({ name: machine.name, reason })),
    });
  };
  for (const reason of ["no response within 10 s", "connect EHOSTUNREACH", "Channel open failure: No route to host"]) {
    assert.deepEqual(lose(/dc2/, reason).match(/^\S+ is down/gm), ["dc2 is down"]);
    assert.ok(!lose(/dc2/, reason).includes(reason));
  }
  const refused = lose(/dc2/, "Permission denied (publickey).");
  assert.match(refused, /dev-db-dc2.*Permission denied/);
  for (const text of [refused, lose(/./, "Connection timed out")]) assert.doesNotMatch(text, /is down/);
});

test("with no server reachable, certificates are still shown, and nothing is reported as absent", () => {
  const text = screen({ inspections: [], unreachable: [] });
  assert.match(text, /Backends: unknown[^]*www +expires on[^]*none reported by the reachable servers/);
});

test("a VIP on two load balancers is shown as a conflict", () => {
  const seen = observe();
  getServerFacts(seen, "dev-lb-dc2").addresses = getServerFacts(seen, MASTER).addresses;
  assert.match(screen(seen), /CONFLICT: dev-lb-dc1, dev-lb-dc2/);
});
