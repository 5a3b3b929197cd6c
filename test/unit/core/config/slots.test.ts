import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Document, parse } from "yaml";
import { managedServers } from "../../../../core/diff/change.ts";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { validate } from "../../../../core/config/validate.ts";
import { NOTHING_DEPLOYED, type DeployedLayout } from "../../../../core/config/slots.ts";
import { formatProblems } from "../../../../core/config/problems.ts";
import type { Spec } from "../../../../core/config/spec.ts";
import { createPlan, type Plan } from "../../../../core/plan/plan.ts";
import { pinSlots } from "../../../../core/diff/pinSlots.ts";
import { scaledRunCount, fc } from "../../../support/randomCases.ts";
import { dualStack, type RawStack } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

/** The stack file sections that the random edits change. */
interface StackSections {
  datacenters: Record<string, object>;
  appServers: Record<string, { perDatacenter: number | Record<string, number>; slots?: number[] }>;
  vips: Record<string, object>;
  services: Record<string, object>;
}

type Step = { kind: "datacenter" | "group" | "grow" | "vip" | "service"; name: number; amount: number };

const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom("datacenter", "group", "grow", "vip", "service"),
  name: fc.integer({ min: 0, max: 5 }),
  amount: fc.integer({ min: 1, max: 20 }),
});

/** Includes names that sort before and after the initial ones. */
const NAMES = {
  datacenter: ["dc1", "dc2", "dc3", "ams", "dc0", "zrh"],
  group: ["app", "api", "aaa", "worker", "zz", "app-dc1"],
  vip: ["www", "api", "a", "m", "x", "zz"],
  service: ["web", "api", "a", "m", "x", "zz"],
};

/** Adds, removes or resizes an entry. Keeps at least two datacenters, one group, one VIP and one service. */
function applyEdit(file: StackSections, { kind, name, amount }: Step): StackSections {
  switch (kind) {
    case "datacenter": {
      const datacenters = toggleEntry(file.datacenters, NAMES.datacenter[name]!, {}, { least: 2, most: 3 });
      return { ...file, datacenters };
    }
    case "group": {
      const group = NAMES.group[name]!;
      if (group === "app") return file;
      return {
        ...file,
        appServers: toggleEntry(file.appServers, group, { perDatacenter: amount }, { least: 1, most: 6 }),
      };
    }
    case "grow": {
      const groups = Object.keys(file.appServers).sort();
      const group = groups[name % groups.length]!;
      return {
        ...file,
        appServers: { ...file.appServers, [group]: { ...file.appServers[group]!, perDatacenter: amount } },
      };
    }
    case "vip": {
      const vip = NAMES.vip[name]!;
      if (vip === "www") return file;
      const addresses = { ipv4: `203.0.113.${100 + name}`, ipv6: `2001:db8:45:67bb::${name + 1}` };
      return { ...file, vips: toggleEntry(file.vips, vip, addresses, { least: 1, most: 6 }) };
    }
    case "service": {
      const service = NAMES.service[name]!;
      if (service === "web") return file;
      const port = { tcp: 5000 + name, vips: ["www"], servers: "app" };
      return { ...file, services: toggleEntry(file.services, service, port, { least: 1, most: 6 }) };
    }
  }
}

function toggleEntry<T>(
  map: Record<string, T>,
  name: string,
  value: T,
  { least, most }: { least: number; most: number },
) {
  const count = Object.keys(map).length;
  if (!(name in map)) return count < most ? { ...map, [name]: value } : map;
  return count > least ? Object.fromEntries(Object.entries(map).filter(([key]) => key !== name)) : map;
}

const INITIAL_SECTIONS: StackSections = {
  datacenters: { dc1: {}, dc2: {}, dc3: {} },
  appServers: { app: { perDatacenter: 1 } },
  vips: { www: { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1", primary: true } },
  services: { web: { http: 80, vips: ["www"], servers: "app" } },
};

function rawOf(file: StackSections): RawStack {
  const risk = { acceptedBy: "J. Doe", on: "2026-11-22" };
  return dualStack({
    ...file,
    external: {
      ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
      ipv6: { prefix: "2001:db8::/32", gateway: "2001:db8::1" },
      vipRanges: ["203.0.113.96/28", "2001:db8:45:67bb::/64"],
    },
    internal: { cidr: "198.51.0.0/16", vip: "198.51.0.1" },
    ...(Object.keys(file.datacenters).length === 2 ? { quorumRisk: risk } : {}),
  });
}

function specOf(file: StackSections, standing: DeployedLayout): Spec | undefined {
  const { spec, problems } = validate(rawOf(file), "dev", standing);
  // Skip cases that validation refuses because two servers would get the same name.
  if (!spec && problems.every(({ cause }) => /but .* already uses that name/.test(cause))) return undefined;
  if (!spec) throw new Error(formatProblems(problems, "test"));
  return spec;
}

/** For each server, the properties that must not change when other servers are added or removed. */
function identities(planned: Plan): Map<string, string> {
  return new Map(
    managedServers(planned).map((node) => [
      node.id,
      JSON.stringify({
        hostname: node.hostname,
        zone: node.availabilityZone,
        internal: node.internal,
        subnet: node.ipv6Subnet,
        external: "external" in node ? node.external : undefined,
        priority: "basePriority" in node ? node.basePriority : undefined,
        routers:
          "syncGroup" in node ? node.syncGroup.instances.map(({ routerId, priority }) => [routerId, priority]) : [],
        port: "port" in node ? node.port : undefined,
      }),
    ]),
  );
}

function assertIdentitiesUnchanged(before: Plan, after: Plan): void {
  const [old, now] = [identities(before), identities(after)];
  for (const [id, identity] of old) if (now.has(id)) assert.equal(now.get(id), identity, id);
  const addresses = managedServers(after).map(({ internal }) => internal);
  assert.equal(new Set(addresses).size, addresses.length, "two servers have one address");
  // A new group must get unused addresses, so that it need not wait for removed servers to release theirs.
  const left = new Set(
    managedServers(before)
      .filter(({ id }) => !now.has(id))
      .map(({ internal }) => internal),
  );
  for (const node of managedServers(after)) {
    if (!old.has(node.id) && node.role === "app-server") {
      const sameGroup = managedServers(before).some((each) => "group" in each && each.group === node.group);
      if (!sameGroup) assert.ok(!left.has(node.internal), `${node.id} takes ${node.internal} over`);
    }
  }
}

/** The names, addresses and relay identifiers of the added and removed servers, longest first. */
function changedServerIdentifiers(before: Plan, after: Plan): string[] {
  const [old, now] = [managedServers(before), managedServers(after)];
  const others = [
    ...old.filter(({ id }) => !now.some((node) => node.id === id)),
    ...now.filter(({ id }) => !old.some((node) => node.id === id)),
  ];
  const relays = [before, after].flatMap((each) =>
    each.loadBalancers.flatMap(({ relay }) => [relay.self, ...relay.peers]),
  );
  const backendServers = [before, after].flatMap((each) =>
    each.loadBalancers[0]!.haproxy.backends.flatMap(({ servers }) => servers),
  );
  return others
    .flatMap((node) => [
      ...backendServers.flatMap(({ address, cookie }) => (address === node.internal && cookie ? [cookie] : [])),
      node.id,
      node.hostname,
      node.internal,
      ...("external" in node ? Object.values(node.external) : []),
      ...relays
        .filter(({ internal }) => internal === node.internal)
        .flatMap(({ mac, linkLocal, mark }) => [mac, linkLocal, mark]),
    ])
    .sort((a, b) => b.length - a.length);
}

/**
 * Returns the lines of `text` that are missing from `other` and mention no added or removed server. Those servers are
 * stripped from lists before comparing. Two expected differences are ignored: the databases' `backup` flag, which
 * changes when the writer is removed, and the numbers that depend on how many servers a backend has.
 */
function findUnexpectedLines(text: string, other: string, words: string[]): string[] {
  if (text === other) return [];
  const named = new RegExp(`(?<![0-9a-z.:-])(${words.map(escapeRegExp).join("|")})(?![0-9a-z.:])`, "g");
  const bare = (line: string): string =>
    line
      .replaceAll(named, "")
      .replaceAll(
        / backup\b|(?<=sc1_conn_cur gt |srv_id |nbsrv eq )\d+|dup to +device "ha-relay"|(?: : |[\s,{}"])+/g,
        "",
      );
  const [lines, otherLines] = [text.split("\n"), other.split("\n")];
  // Most lines are identical, and need not go through the slow expressions.
  return subtractLines(subtractLines(lines, otherLines), subtractLines(otherLines, lines), bare).filter(
    (line) => bare(line) !== "" && line.replaceAll(named, "") === line,
  );
}

/** Removes one of `lines` for each of `others` with the same key. */
function subtractLines(lines: string[], others: string[], keyOf = (line: string) => line): string[] {
  const counts = new Map<string, number>();
  for (const key of others.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1);
  return lines.filter((line) => {
    const key = keyOf(line);
    const left = counts.get(key) ?? 0;
    counts.set(key, left - 1);
    return left <= 0;
  });
}

function escapeRegExp(text: string): string {
  return text.replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&");
}

/** The stack file as `ha-cluster plan --pin` rewrites it. */
function withPinnedSlots(file: StackSections, spec: Spec): StackSections {
  const keys = ["datacenters", "appServers", "vips", "services"] as const;
  const config = Object.fromEntries(keys.map((key) => [`ha-cluster:${key}`, file[key]]));
  const written = parse(pinSlots(new Document({ config }), spec).toString()) as { config: Record<string, unknown> };
  return Object.fromEntries(keys.map((key) => [key, written.config[`ha-cluster:${key}`]])) as unknown as StackSections;
}

const steps = fc.array(step, { minLength: 1, maxLength: 12 });

describe("adding, removing or resizing datacenters, groups, VIPs and services never moves other servers", () => {
  const through = (
    next: (file: StackSections, spec: Spec, planned: Plan) => { file: StackSections; standing: DeployedLayout },
  ): Promise<void> =>
    fc.assert(
      fc.property(steps, (all) => {
        let { file, standing } = { file: INITIAL_SECTIONS, standing: NOTHING_DEPLOYED };
        let spec = specOf(file, standing)!;
        let before = createPlan(spec);
        for (const each of all) {
          ({ file, standing } = next(file, spec, before));
          const target = applyEdit(file, each);
          const now = specOf(target, standing);
          if (!now) continue;
          const after = createPlan(now);
          assertIdentitiesUnchanged(before, after);
          [file, spec, before] = [target, now, after];
        }
      }),
      { numRuns: scaledRunCount(10) },
    );

  test("with slots read from the deployed state", async () => {
    await through((file, _, planned) => ({ file, standing: deployedLayout(parseDeployedState(stateOf(planned))) }));
  });

  test("with slots pinned in the stack file, and no state", async () => {
    await through((file, spec) => ({ file: withPinnedSlots(file, spec), standing: NOTHING_DEPLOYED }));
  });
});

test("the files of remaining servers change only in lines that mention added or removed servers", async () => {
  // The one exception is each server's share of the database connections.
  const render = (plan: Plan) =>
    renderConfigTextByServer(
      { ...plan, appServers: plan.appServers.map((server) => ({ ...server, databaseShare: undefined })) },
      SAMPLES,
    );
  await fc.assert(
    fc.property(steps, (all) => {
      let file = INITIAL_SECTIONS;
      let before = createPlan(specOf(file, NOTHING_DEPLOYED)!);
      for (const each of all.filter(({ kind }) => ["datacenter", "group", "grow"].includes(kind))) {
        const target = applyEdit(file, each);
        const spec = specOf(target, deployedLayout(parseDeployedState(stateOf(before))));
        if (!spec) continue;
        const after = createPlan(spec);
        const names = changedServerIdentifiers(before, after);
        const [old, now] = [render(before), render(after)];
        const stay = Object.keys(old).filter((id) => id in now);
        for (const id of names.length === 0 ? [] : stay) {
          assert.deepEqual(findUnexpectedLines(now[id]!, old[id]!, names), [], id);
          assert.deepEqual(findUnexpectedLines(old[id]!, now[id]!, names), [], id);
        }
        [file, before] = [target, after];
      }
    }),
    { numRuns: scaledRunCount(15) },
  );
});

test("renaming a group with serversNamed changes no server", () => {
  const groups = (name: string, more: object = {}): RawStack => ({
    appServers: { [name]: { perDatacenter: 12, ...more }, other: {} },
    services: { web: { http: 80, https: 443, certificate: "www", servers: name, healthCheck: "/healthz" } },
  });
  const specOfRaw = (raw: RawStack, standing = NOTHING_DEPLOYED): Spec => {
    const { spec, problems } = validate(raw, "dev", standing);
    if (!spec) throw new Error(formatProblems(problems, "test"));
    return spec;
  };
  const built = createPlan(specOfRaw(dualStack(groups("app"))));
  const standing = deployedLayout(parseDeployedState(stateOf(built)));
  // `web` sorts after `other`, but must not take that group's slot.
  const spec = specOfRaw(dualStack(groups("web", { serversNamed: "app" })), standing);
  const renamed = createPlan(spec);
  assert.deepEqual(renderConfigTextByServer(renamed, SAMPLES), renderConfigTextByServer(built, SAMPLES));
  const byUrn = (planned: Plan): Map<string, unknown> => new Map(stateOf(planned).map((each) => [each.urn, each]));
  assert.deepEqual(byUrn(renamed), byUrn(built));
  assert.deepEqual(pinSlots(new Document({ config: {} }), spec).toJS(), {
    config: {
      "ha-cluster:datacenters": { dc1: { slot: 1 }, dc2: { slot: 2 }, dc3: { slot: 3 } },
      "ha-cluster:internal": { builtAs: "198.51.100.0/24" },
      "ha-cluster:appServers": { other: { slots: [3] }, web: { slots: [1, 2] } },
    },
  });
});

test("a new group does not reuse the addresses of a group that is removed in the same run", () => {
  const groups = (...names: string[]): RawStack =>
    dualStack({ appServers: Object.fromEntries(names.map((name) => [name, {}])) });
  const addresses = ({ appServers }: Plan, group: string): string[] =>
    appServers.filter((each) => each.group === group).map(({ internal }) => internal);
  const { spec: before } = validate(groups("app", "old"), "dev");
  const built = createPlan(before!);
  const { spec } = validate(groups("app", "neu"), "dev", deployedLayout(parseDeployedState(stateOf(built))));
  const now = createPlan(spec!);
  assert.deepEqual(addresses(now, "app"), addresses(built, "app"));
  for (const each of addresses(now, "neu")) assert.ok(!addresses(built, "old").includes(each), each);
});
