import assert from "node:assert/strict";
import { before, test } from "node:test";
import program from "../../../index.ts";
import { checkFrontNetworkUnchanged } from "../../../core/diff/checks/identity.ts";
import { deployedLayout } from "../../../core/diff/deployedLayout.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { describePlan } from "../../../core/plan/describe.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { listDrillTargets } from "../../../commands/drill/targets.ts";
import type { ClusterOutputs } from "../../../program/declareCluster.ts";
import { BOOKWORM, cloud, setMockImages } from "../../support/mockCloud.ts";
import { runProgram } from "../../support/program.ts";
import { dualStack, type RawStack } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import type { StateResource } from "../../../core/state/resources.ts";

const VIP = { ipv4: "203.0.113.21", ipv6: "2001:db8:48:7::c000:215" };

function routedStack(external: RawStack = {}, changes: RawStack = {}): RawStack {
  return dualStack({
    external: { routed: true, ipv4: { cidr: "192.0.2.0/24" }, ipv6: { subnetPool: "public" }, ...external },
    vips: { www: {} },
    services: { web: { http: 80 } },
    certificates: {},
    nameservers: ["203.0.113.53"],
    ssh: { allowedFrom: ["203.0.113.0/24"] },
    rootSecret: "v2.kT5wX2Rz8Yb6NfGh29xQ7Lm4PqV3d7Hs1Jc9X",
    ...changes,
  });
}

const state: StateResource[] = [];
let outputs: ClusterOutputs;
const inputsOf = (name: string) => state.find(({ urn }) => urn.endsWith(`::${name}`))!.inputs!;
const planAfterUp = (stack: RawStack) =>
  validateAndPlan(stack, "dev", new Date(), deployedLayout(parseDeployedState(state))).plan!;

before(async () => {
  setMockImages(BOOKWORM, BOOKWORM);
  const { result, error } = await runProgram(program, {
    config: routedStack({}, { monitoring: { alerts: { webhook: "https://hooks.acme.example/alerts" } } }),
    portSecurity: false,
    onResource: ({ type, name, ...resource }) => {
      const inputs = resource.inputs as Record<string, string | undefined>;
      const allocated =
        name === "front-ipv6"
          ? { cidr: "2001:db8:48:7::/64" }
          : { address: inputs["fixedIp"]?.replace("192.0.2", "203.0.113") };
      state.push({ urn: `urn:pulumi:dev::p::${type}::${name}`, type, inputs, outputs: allocated });
      return allocated;
    },
  });
  assert.equal(error, undefined);
  outputs = result!;
});

test("one run deploys the pool's prefix, and returns the floating IPs", () => {
  assert.deepEqual(outputs.vips, { www: VIP });
  assert.deepEqual(inputsOf("lb-dc1-external")["allowedAddressPairs"], [
    { ipAddress: "192.0.2.21" },
    { ipAddress: VIP.ipv6 },
  ]);
  assert.equal(inputsOf("floating-ip-192.0.2.21")["portId"], "id-of-vip-192.0.2.21");
  assert.doesNotMatch(String(inputsOf("lb-dc1-config")["stdin"]), /2001:db8::/);
});

test("the same run has every load balancer probe the VIP's floating IP", () => {
  for (const datacenter of ["dc1", "dc2", "dc3"]) {
    const groups = JSON.parse(String(inputsOf(`lb-${datacenter}-probes`)["stdin"])) as {
      labels: Record<string, string>;
    }[];
    assert.deepEqual(
      groups.map(({ labels }) => labels["__param_target"]),
      [...Array<string>(3).fill(`${VIP.ipv4}:80`), `http://${VIP.ipv4}:80/`],
    );
  }
});

test("the same run lets application servers reach the VIP at its floating IP", () => {
  assert.equal(inputsOf("app-dc2-1-floating-ips")["stdin"], `ip daddr ${VIP.ipv4} dnat ip to 192.0.2.21\n`);
});

test("both networks get port security, even if the provider's network has it disabled", () => {
  const networks = state.filter(({ type }) => type.endsWith(":Network"));
  assert.deepEqual(
    networks.map(({ inputs }) => inputs!["portSecurityEnabled"]),
    [true, true],
  );
});

test("SSH connects through each load balancer's own floating IP", () => {
  assert.equal(inputsOf("floating-ip-192.0.2.12")["portId"], "id-of-lb-dc2-external");
  assert.match(JSON.stringify(inputsOf("db-dc2-config")["connection"]), /"host":"203\.0\.113\.12"/);
  assert.equal(outputs.ssh["dev-lb-dc2"], "ssh debian@203.0.113.12");
  const { servers } = parseDeployedState([...state, ...stateOf(planAfterUp(routedStack()))]);
  assert.equal(servers.find(({ id }) => id === "lb-dc2")!.sshAddress, "203.0.113.12");
});

test("a VIP keeps its public addresses when it is renamed and another is added", () => {
  const { vips } = describePlan(planAfterUp(routedStack({}, { vips: { api: { slot: 2 }, web: { primary: true } } })));
  assert.deepEqual(vips["web"], VIP);
  assert.equal(vips["api"]!.ipv4, "floating-ip-of-192.0.2.22.invalid");
});

test("a drill sends its requests to the public addresses", () => {
  const hosts = listDrillTargets(planAfterUp(routedStack()), "").map(({ url }) => new URL(url).host);
  assert.deepEqual(hosts, [VIP.ipv4, `[${VIP.ipv6}]`]);
});

test("a new network mode, front subnet or IPv6 prefix is refused", () => {
  const stacks = [
    routedStack(),
    dualStack(),
    routedStack({ ipv4: { cidr: "192.0.2.0/25" } }),
    routedStack({ ipv6: { prefix: "2001:db8:49::/64" } }),
  ];
  assert.deepEqual(
    stacks.map((stack) => checkFrontNetworkUnchanged(planAfterUp(stack), parseDeployedState(state))[0]?.path),
    [undefined, "external.routed", "external.ipv4.cidr", "external.ipv6.prefix"],
  );
});

test("a small quota or an unknown subnet pool stops the run before any resource is declared", async () => {
  cloud.left = { router: 0, floatingip: 3 };
  const { error, resources } = await runProgram(program, { config: routedStack({ ipv6: { subnetPool: "nowhere" } }) });
  cloud.left = {};
  assert.match(error!, /quota of floating IPs\)\s+this change needs 4[^]*quota of routers[^]*subnet pool nowhere/);
  assert.deepEqual(resources, []);
});
