import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import program from "../../../index.ts";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { createPlan, listServers } from "../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import type { StateResource } from "../../../core/state/resources.ts";
import { checkHostCapacity } from "../../../core/tiers/compact/diff/checkGuestChange.ts";
import { findChangeProblems } from "../../support/changes.ts";
import { setMockImages, TRIXIE } from "../../support/mockCloud.ts";
import { runProgram } from "../../support/program.ts";
import { COMPACT_KEYS, dualStack, NOW, type RawStack, specOf, WITH_WITNESS } from "../../support/specs.ts";

const onHosts = (changes: RawStack = {}): RawStack => dualStack({ ...COMPACT_KEYS, ...changes });
const findProblems = (raw: RawStack) => validateAndPlan(raw, "dev", NOW).problems;
const listSites = (count: number, settings = {}): RawStack =>
  Object.fromEntries(
    Array.from({ length: count }, (_, index) => [index ? `site${index}` : "app", { runtime: "python", ...settings }]),
  );

describe("the stack file", () => {
  const addresses = COMPACT_KEYS.machines.compact.addresses;
  const withAddresses = (changes: object) => ({
    machines: { source: "dedicated", compact: { addresses: { ...addresses, ...changes } } },
  });
  const refused: [path: string, changes: RawStack][] = [
    ["storage", { storage: { size: 10 }, appServers: { app: { runtime: "python", shared: ["uploads"] } } }],
    ["machines.compact.addresses.dc2", withAddresses({ dc2: addresses.dc1 })],
    ["machines.compact.addresses.dc2", withAddresses({ dc2: "198.51.100.200" })],
    ["external.ipv4.loadBalancers", withAddresses({ dc2: "203.0.113.11" })],
    ["database.guest", { machines: { source: "dedicated" }, database: { engine: "galera", guest: { disk: 20 } } }],
    ["external.routed", { machines: { compact: { flavor: "m1.small" } } }],
  ];
  for (const [path, changes] of refused)
    test(`is refused at ${path} with ${JSON.stringify(changes)}`, () => {
      const problems = findProblems(onHosts(changes));
      assert.ok(
        problems.some((each) => each.path === path),
        JSON.stringify(problems),
      );
    });

  test("twenty sites and Redis fit in a /24, each server with an address of its own", () => {
    const { plan, problems } = validateAndPlan(
      onHosts({ appServers: listSites(20), stores: { redis: {} } }),
      "dev",
      NOW,
    );
    assert.deepEqual(problems, []);
    assert.equal(new Set(listServers(plan!).map(({ internal }) => internal)).size, 3 * (20 + 4));
  });

  for (const cidr of ["10.80.0.0/24", "10.80.3.0/24"])
    test(`if ${cidr} is too small, the hint names a network that fits`, () => {
      const stack = (network: string) =>
        dualStack({
          appServers: listSites(20, { perDatacenter: 5 }),
          internal: { cidr: network, vip: cidr.replace("0/24", "2") },
        });
      const [larger] = /[\d.]+\/\d+/.exec(
        findProblems(stack(cidr)).find(({ path }) => path === "internal.cidr")!.hint,
      )!;
      assert.ok(!findProblems(stack(larger)).some(({ path }) => path === "internal.cidr"));
    });
});

describe("a host's capacity", () => {
  const check = (changes: RawStack, memory: number, disk: number, id = "host-dc3") => {
    const plan = createPlan(specOf(onHosts(changes)));
    const host = plan.hosts!.find((each) => each.id === id)!;
    const change = computeClusterChange(plan, parseDeployedState([]));
    return checkHostCapacity(plan, change, host, { memory, disk, diskForGuests: disk - 2 });
  };

  test("must cover its guests and its own reserve", () => {
    assert.deepEqual(check({}, 4864, 33), []);
    assert.match(check({}, 4863, 33)[0]!.hint, /guest\.memory.*database/);
    assert.match(check({}, 4864, 32)[0]!.hint, /guest\.disk.*database/);
  });

  test("may be small for a witness", () => {
    assert.deepEqual(check(WITH_WITNESS, 2000, 20), []);
    assert.equal(check(WITH_WITNESS, 2000, 20, "host-dc1").length, 1);
  });
});

describe("a cluster deployed in OpenStack", () => {
  const stack = (changes: RawStack = {}): RawStack =>
    dualStack({
      machines: { compact: { flavor: "m1.xlarge" } },
      external: { routed: true, ipv4: { cidr: "192.0.2.0/24" } },
      vips: { www: {} },
      services: { web: { http: 80, servers: "app" } },
      certificates: {},
      nameservers: ["203.0.113.53"],
      ssh: { allowedFrom: ["203.0.113.0/24"] },
      rootSecret: "v2.kT5wX2Rz8Yb6NfGh29xQ7Lm4PqV3d7Hs1Jc9X",
      ...changes,
    });
  const COMPONENTS: Record<string, string> = {
    host: "Host",
    lb: "LoadBalancer",
    db: "DatabaseServer",
    app: "AppServer",
  };
  const state: StateResource[] = [];
  const refusedPaths = (changes: RawStack) =>
    findChangeProblems({ now: { ...stack(changes), rootSecret: dualStack().rootSecret }, state: () => state })
      .map(({ path }) => path)
      .filter((path) => path !== "rootSecret");

  before(async () => {
    setMockImages(TRIXIE, TRIXIE);
    const { error } = await runProgram(program, {
      config: stack(),
      portSecurity: false,
      onResource: ({ type, name, ...resource }) => {
        const inputs = resource.inputs as Record<string, string | undefined>;
        const added = { address: inputs["fixedIp"]?.replace("192.0.2", "203.0.113"), stdout: "key" };
        const parent = /^\w+-dc\d/.test(name) ? `$ha-cluster:index:${COMPONENTS[name.split("-")[0]!]}` : "";
        const urn = `urn:pulumi:dev::p::ha-cluster:index:Cluster${parent}$${type}::${name}`;
        state.push({ urn, type, id: `id-of-${name}`, inputs, outputs: { ...inputs, ...added } });
        return added;
      },
    });
    assert.equal(error, undefined);
    assert.equal(parseDeployedState(state).servers.length, 12);
  });

  test("has three servers, and no address pair but the VIP", () => {
    const inputsOf = (kind: string) => state.filter(({ type }) => type.endsWith(kind)).map(({ inputs }) => inputs!);
    assert.deepEqual(
      inputsOf(":Instance")
        .map(({ name }) => name)
        .sort(),
      ["dev-host-dc1", "dev-host-dc2", "dev-host-dc3"],
    );
    const pairs = inputsOf(":Port").flatMap((port) => (port["allowedAddressPairs"] ?? []) as { ipAddress: string }[]);
    assert.deepEqual(new Set(pairs.map(({ ipAddress }) => ipAddress)), new Set(["192.0.2.21"]));
  });

  test("takes a new site and a larger disk", () => {
    assert.deepEqual(
      refusedPaths({ appServers: listSites(2), database: { engine: "galera", guest: { disk: 17 } } }),
      [],
    );
  });

  test("keeps its layout, its disks and its database servers", () => {
    assert.deepEqual(refusedPaths({ machines: {} }), ["machines.compact"]);
    assert.deepEqual(refusedPaths({ database: { engine: "galera", guest: { disk: 15 } } }), ["database.guest.disk"]);
    const smaller = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" } };
    assert.notDeepEqual(refusedPaths(smaller), []);
    assert.deepEqual(refusedPaths({ ...smaller, mayDelete: ["db-dc3"] }), []);
  });
});
