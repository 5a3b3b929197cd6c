import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Document, parse } from "yaml";
import { computeClusterChange, managedServers } from "../../../../../core/diff/change.ts";
import { deployedLayout } from "../../../../../core/diff/deployedLayout.ts";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { pinSlots } from "../../../../../core/diff/pinSlots.ts";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  networkSize,
  nthIp,
  parseIp,
  parseNetwork,
} from "../../../../../core/config/ip.ts";
import { NOTHING_DEPLOYED, type DeployedLayout } from "../../../../../core/config/slots.ts";
import { formatProblems } from "../../../../../core/config/problems.ts";
import type { Spec } from "../../../../../core/config/spec.ts";
import { validate } from "../../../../../core/config/validate.ts";
import { internalSubnets, parseNetworkOrThrow, findInternalSubnet } from "../../../../../core/plan/addresses.ts";
import { checkPlan } from "../../../../../core/plan/checkPlan.ts";
import { createPlan, listServers, type Plan } from "../../../../../core/plan/plan.ts";
import { scaledRunCount, fc } from "../../../../support/randomCases.ts";
import { NOW, dualStack, type RawStack } from "../../../../support/specs.ts";
import { checkInternalGatewayUnchanged } from "../../../../../core/diff/checks/identity.ts";
import { renderServerFiles } from "../../../../../core/push/render/serverFiles.ts";
import { filesOf } from "../../../../../core/state/ServerFiles.ts";
import { stateOf, toConfigs } from "../../../../support/state.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { changedFiles } from "../../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

interface Internal {
  cidr: string;
  vip: string;
  builtAs?: string;
}

/** Adds one group per slot, with ten servers per datacenter. Deployed groups must get their slot from the state. */
function stackWithSlots(internal: Internal, slots: readonly number[], { groups: known }: DeployedLayout): RawStack {
  const groups = slots.map((slot) => {
    const name = `more${slot}`;
    return [name, { perDatacenter: 10, ...(name in known ? {} : { slots: [slot] }) }];
  });
  return dualStack({ internal, appServers: { app: {}, ...Object.fromEntries(groups) } });
}

function specOf(internal: Internal, slots: readonly number[], standing: DeployedLayout = NOTHING_DEPLOYED): Spec {
  const { spec, problems } = validate(stackWithSlots(internal, slots, standing), "dev", standing);
  if (!spec) throw new Error(formatProblems(problems, "test"));
  return spec;
}

/** How many of the slots, taken in order, fit into the internal network. */
function countFittingSlots(internal: Internal, slots: readonly number[], standing: DeployedLayout): number {
  const fits = (count: number): boolean => {
    const spec = specOf(internal, slots.slice(0, count), standing);
    return checkPlan(spec, createPlan(spec), NOW).length === 0;
  };
  const first = slots.findIndex((_, index) => !fits(index + 1));
  return first < 0 ? slots.length : first;
}

const addresses = (planned: Plan): Map<string, string> =>
  new Map(managedServers(planned).map(({ id, internal }) => [id, internal]));

/** Generates a sequence of growing networks, and group slots to fill as space allows. */
const growthScenario = fc
  .record({
    first: fc.integer({ min: 0, max: 255 }),
    length: fc.integer({ min: 20, max: 25 }),
    steps: fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 3 }),
    slots: fc.uniqueArray(fc.integer({ min: 2, max: 40 }), { minLength: 1, maxLength: 6 }),
  })
  .map(({ first, length, steps, slots }) => {
    const address = { family: "ipv4" as const, value: parseIp("198.51.0.0")!.value + BigInt(first) * 128n };
    const lengths = steps.reduce((all, step) => [...all, Math.max(16, all.at(-1)! - step)], [length]);
    return { cidrs: lengths.map((each) => formatNetwork(parseNetwork(`${formatIp(address)}/${each}`)!)), slots };
  });

/** The sources of the original network for the next run: the deployed state, or `builtAs` in the stack file. */
interface NetworkHistory {
  standing: DeployedLayout;
  builtAs?: string;
}

describe("repeatedly enlarging the internal network never changes server addresses", () => {
  const through = (next: (spec: Spec) => NetworkHistory): Promise<void> =>
    fc.assert(
      fc.property(growthScenario, ({ cidrs: [first, ...larger], slots }) => {
        const vip = formatIp(nthIp(parseNetworkOrThrow(first!), 1n));
        let known: NetworkHistory = { standing: NOTHING_DEPLOYED };
        let before: Plan | undefined;
        for (const cidr of [first!, ...larger]) {
          const internal = { cidr, vip, ...(known.builtAs !== undefined && { builtAs: known.builtAs }) };
          const placed = slots.slice(0, countFittingSlots(internal, slots, known.standing));
          const spec = specOf(internal, placed, known.standing);
          const after = createPlan(spec);
          const now = addresses(after);
          for (const [id, address] of before ? addresses(before) : []) assert.equal(now.get(id), address, id);
          assert.equal(new Set(now.values()).size, now.size, "two servers have one address");
          assertSubnets(after.internal, before?.internal, [...now.values()]);
          // Enlarging the network in a single step must give the same addresses.
          assert.deepEqual(addresses(createPlan(specOf({ cidr, vip, builtAs: first! }, placed))), now);
          known = next(spec);
          before = after;
        }
      }),
      { numRuns: scaledRunCount(6) },
    );

  test("with the original network read from the deployed state", async () => {
    await through((spec) => ({ standing: deployedLayout(parseDeployedState(stateOf(createPlan(spec)))) }));
  });

  test("with the original network in internal.builtAs, and no state", async () => {
    await through((spec) => ({ standing: NOTHING_DEPLOYED, builtAs: pinnedOriginalNetwork(spec) }));
  });
});

/** The `internal.builtAs` value that `ha-cluster plan --pin` writes. */
function pinnedOriginalNetwork(spec: Spec): string {
  const { cidr, vip } = spec.internal;
  const written = pinSlots(new Document({ config: { "ha-cluster:internal": { cidr, vip } } }), spec).toString();
  return (parse(written) as { config: { "ha-cluster:internal": Internal } }).config["ha-cluster:internal"].builtAs!;
}

function assertSubnets(internal: Plan["internal"], before: Plan["internal"] | undefined, all: string[]): void {
  const subnets = internalSubnets(internal);
  const standing = before ? internalSubnets(before) : [];
  assert.deepEqual(subnets.slice(0, standing.length), standing, "an existing subnet would be replaced");
  const size = subnets.reduce((sum, each) => sum + networkSize(parseNetworkOrThrow(each)), 0n);
  assert.equal(size, networkSize(parseNetworkOrThrow(internal.cidr)));
  for (const address of all) {
    const subnet = parseNetworkOrThrow(findInternalSubnet(internal, address));
    const ip = parseIp(address)!;
    assert.ok(containsNetwork(parseNetworkOrThrow(internal.cidr), subnet));
    for (const neighbour of [-1n, 1n]) {
      assert.ok(
        networkContainsIp(subnet, { ...ip, value: ip.value + neighbour }),
        `${address} is reserved in its subnet`,
      );
    }
  }
}

describe("a larger internal network", () => {
  const old = { cidr: "198.51.100.128/25", vip: "198.51.100.129" };
  const now = { ...old, cidr: "198.51.100.0/24" };
  const built = createPlan(specOf(old, [2]));
  const standing = parseDeployedState(stateOf(built));
  const grown = createPlan(specOf(now, [2], deployedLayout(standing)));

  test("keeps the deployed subnet as its first subnet", () => {
    assert.deepEqual(internalSubnets(grown.internal), [old.cidr, "198.51.100.0/25"]);
    assert.deepEqual(internalSubnets(createPlan(specOf(now, [2])).internal), [now.cidr]);
  });

  test("updates only the network files of every server, and restarts nothing", () => {
    const [before, after] = [renderConfigTextByServer(built, SAMPLES), renderConfigTextByServer(grown, SAMPLES)];
    assert.deepEqual(Object.keys(after), Object.keys(before));
    for (const id of Object.keys(after)) {
      assert.deepEqual(changedFiles(before[id]!, after[id]!).sort(), [
        "/etc/ha-cluster/addresses",
        "/etc/network/interfaces",
        "/etc/nftables.conf",
      ]);
    }
    assert.deepEqual(
      computeClusterChange(grown, standing).outdatedPrefixLength,
      managedServers(grown).map(({ id }) => id),
    );
    assert.deepEqual(computeClusterChange(built, standing).outdatedPrefixLength, []);
  });

  test("counts as not yet applied on a server whose push was interrupted", () => {
    const brings = { "lb-dc1": [renderConfigTextByServer(built, SAMPLES)["lb-dc1"]!] };
    const bundles = renderConfigTextByServer(grown, SAMPLES);
    const half = {
      ...standing,
      configs: toConfigs(bundles),
      rollout: { number: 2, isComplete: false, possibleBundles: brings },
    };
    assert.deepEqual(computeClusterChange(grown, half).outdatedPrefixLength, ["lb-dc1"]);
  });

  test("refuses a VIP at a subnet's broadcast address, with or without internal.builtAs", () => {
    const internal = { cidr: "198.51.100.0/24", vip: "198.51.100.127" };
    for (const [written, standing] of [
      [internal, { ...NOTHING_DEPLOYED, internal: "198.51.100.0/25" }],
      [{ ...internal, builtAs: "198.51.100.0/25" }, NOTHING_DEPLOYED],
    ] as const) {
      const { problems } = validate(dualStack({ internal: written }), "dev", standing);
      assert.deepEqual(
        problems.map(({ path, cause }) => `${path} ${cause}`),
        ["internal.vip 198.51.100.127 is the broadcast address of 198.51.100.0/25"],
      );
    }
    assert.deepEqual(validate(dualStack({ internal }), "dev").problems, []);
  });

  test("allocates addresses across its subnets, skipping their reserved addresses", () => {
    const at = (slot: number): string =>
      createPlan(specOf({ ...now, builtAs: old.cidr }, [slot])).appServers.find(({ id }) => id === `more${slot}-dc1-1`)!
        .internal;
    assert.deepEqual([2, 5].map(at), ["198.51.100.189", "198.51.100.25"]);
  });

  test("is reported as full even if it grew towards lower addresses", () => {
    const full = specOf({ ...now, builtAs: old.cidr }, [9]);
    assert.deepEqual(
      checkPlan(full, createPlan(full), NOW).map(({ path }) => path),
      ["internal.cidr"],
    );
  });
});

describe("internal.gateway", () => {
  const [vip, gateway] = ["198.51.100.1", "198.51.100.126"];
  const validateRouted = (internal: object) =>
    validate(
      {
        ...dualStack({ nameservers: ["203.0.113.53"] }),
        external: { routed: true, ipv4: { cidr: "192.0.2.0/24" } },
        vips: { www: {} },
        internal: { cidr: "198.51.100.0/25", vip, ...internal },
      },
      "dev",
    );
  const planWith = (internal: object): Plan => createPlan(validateRouted(internal).spec!);
  const deploy = (internal: object) => parseDeployedState(stateOf(planWith(internal)));

  test("replaces the load balancers as the way out", () => {
    const plan = planWith({ gateway });
    assert.deepEqual(checkPlan(validateRouted({ gateway }).spec!, plan, NOW), []);
    for (const node of listServers(plan)) {
      const files = renderServerFiles(plan, node, SAMPLES);
      const text = files.map((each) => each.text).join("");
      if (node.role === "load-balancer") {
        assert.deepEqual(node.internalPairs, [vip, "192.0.2.21"]);
        assert.doesNotMatch(text, / masquerade$/m);
      } else assert.equal(filesOf({ files }).addresses[0]!.gateway, gateway);
      if (node.role === "app-server") assert.ok(text.includes(`tickle-connections.pl ${vip}\n`));
    }
  });

  test("cannot be added, moved or removed", () => {
    for (const [before, now, hint] of [
      [{}, { gateway }, /^remove it/],
      [{ gateway }, {}, /back to 198\.51\.100\.126/],
      [{ gateway }, { gateway: "198.51.100.2" }, /back to 198\.51\.100\.126/],
    ] as const)
      assert.match(checkInternalGatewayUnchanged(planWith(now), deploy(before))[0]!.hint, hint);
  });

  test("is never taken for an old VIP that the load balancers must keep", () => {
    const deployed = deploy({ gateway });
    const transitionsTo = (plan: Plan) => {
      assert.deepEqual(checkInternalGatewayUnchanged(plan, deployed), []);
      return computeClusterChange(plan, deployed, { mayDelete: [], mayReplace: [], mayRepair: [] }).transitions;
    };
    assert.deepEqual(transitionsTo(planWith({ gateway })), {});
    const { gateways, endpoints } = transitionsTo(planWith({ gateway, vip: "198.51.100.2" }))["lb-dc1"]!.transition!;
    assert.deepEqual([gateways, endpoints.map(({ address }) => address)], [[], [vip]]);
  });

  test("cannot be the VIP, be outside the network, or serve an enlarged network in OpenStack", () => {
    for (const [internal, path] of [
      [{ gateway: vip }, "internal.gateway"],
      [{ gateway: "198.51.100.200" }, "internal.gateway"],
      [{ gateway, cidr: "198.51.100.0/24", builtAs: "198.51.100.0/25" }, "internal.cidr"],
    ] as const)
      assert.deepEqual(
        validateRouted(internal).problems.map((each) => each.path),
        [path],
      );
  });
});
