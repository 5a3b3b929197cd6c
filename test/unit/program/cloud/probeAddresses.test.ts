import assert from "node:assert/strict";
import { before, beforeEach, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { type CloudSession, CloudHttpError } from "../../../../clients/openstack/session.ts";
import type { Problem } from "../../../../core/config/problems.ts";
import { matchServers } from "../../../../core/diff/change.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { newExternalAddresses } from "../../../../program/checks/takenAddresses.ts";
import { checkCloudUserRole, probeAddresses } from "../../../../program/cloud/probeAddresses.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

/* On a shared network, Neutron reveals another project's addresses only by refusing them. */

/** The addresses of each port that is visible to this project, by port ID. */
let ports: Record<string, string[]>;
let portRequests: { addresses: string[]; pairs: string[] }[];
let acceptsAnySecurityGroup: boolean;
/** Neutron's error message for each address that it refuses. */
let refusals: Record<string, string>;

before(() =>
  pulumi.runtime.setMocks({
    newResource: () => {
      throw new Error("nothing is made");
    },
    call: ({ inputs }) => ({ id: `id-of-${(inputs as { name: string }).name}` }),
  }),
);
beforeEach(() => {
  ports = {};
  acceptsAnySecurityGroup = false;
  portRequests = [];
  refusals = {};
});

interface Body {
  port: {
    security_groups: string[];
    network_id: string;
    fixed_ips: { ip_address: string }[];
    allowed_address_pairs?: { ip_address: string }[];
  };
}

const holders = (address: string): string[][] => Object.values(ports).filter((each) => each.includes(address));

const session = {
  roles: ["reader", "member"],
  read: (_: string, path: string) => {
    const [, address] = /\?network_id=id-of-external&fixed_ips=ip_address=(.+)$/.exec(decodeURIComponent(path))!;
    return Promise.resolve({ ports: holders(address!) });
  },
  call: (_: string, path: string, method: string, { body }: { body?: Body } = {}): Promise<unknown> => {
    if (method === "DELETE") return Promise.resolve(Reflect.deleteProperty(ports, path.replace("v2.0/ports/", "")));
    const { port } = body!;
    assert.deepEqual([method, port.network_id], ["POST", "id-of-external"]);
    const addresses = port.fixed_ips.map(({ ip_address }) => ip_address);
    portRequests.push({ addresses, pairs: (port.allowed_address_pairs ?? []).map(({ ip_address }) => ip_address) });
    const [why] = [
      ...addresses.flatMap((each) => refusals[each] ?? holders(each).map(() => "already allocated")),
      ...(acceptsAnySecurityGroup
        ? []
        : port.security_groups.map((id) => `answers 404: Security group ${id} does not exist`)),
    ];
    if (why !== undefined)
      return Promise.reject(new CloudHttpError(Number(/answers (\d+)/.exec(why)?.[1] ?? 409), why));
    const id = `p${portRequests.length}`;
    ports[id] = addresses;
    return Promise.resolve(Response.json({ port: { id } }));
  },
} as unknown as CloudSession;

async function runProbe(
  changes = {},
  state = stateOf(createPlan(specOf(dualStack()))),
  open = (): Promise<CloudSession> => Promise.resolve(session),
): Promise<Problem[]> {
  const planned = createPlan(specOf(dualStack(changes)));
  const now = parseDeployedState(state);
  return probeAddresses(planned, newExternalAddresses(planned, now, matchServers(planned, now)), open);
}

const VIPS = ["203.0.113.100", "2001:db8:45:67bb::1"];
const LOAD_BALANCER_ADDRESSES = [11, 12, 13].flatMap((host) => [
  `203.0.113.${host}`,
  `2001:db8:45:${host.toString(16)}::1`,
]);

test("a first deployment probes all its addresses in one request, as its ports will use them, and leaves no port behind", async () => {
  for (acceptsAnySecurityGroup of [false, true]) {
    portRequests = [];
    assert.deepEqual(await runProbe({}, []), []);
    assert.deepEqual(
      portRequests.map(({ addresses, pairs }) => [addresses.sort(), pairs]),
      [[[...VIPS, ...LOAD_BALANCER_ADDRESSES].sort(), VIPS]],
    );
    assert.deepEqual(ports, {});
  }
});

test("all addresses that are in use or forbidden by the provider are reported together, each with its stack key", async () => {
  refusals = {
    "203.0.113.100": "/v2.0/ports of the cloud answers 409: IP address 203.0.113.100 already allocated in subnet x",
    "203.0.113.12": "/v2.0/ports of the cloud answers 403: disallowed by policy",
  };
  const problems = await runProbe({}, []);
  assert.deepEqual(
    problems.map(({ path, cause }) => [path, cause]),
    [
      ["vips.www.ipv4", "203.0.113.100 is taken by a port that this project cannot see"],
      [
        "external.ipv4.loadBalancers",
        "Neutron refuses to allocate 203.0.113.12: /v2.0/ports of the cloud answers 403: disallowed by policy",
      ],
    ],
  );
  for (const { addresses, pairs } of portRequests.slice(1))
    assert.deepEqual(pairs, VIPS.includes(addresses[0]!) ? [] : VIPS);
  assert.deepEqual(ports, {});
});

test("an error common to all addresses is reported once with its own hint, while addresses in use are each listed", async () => {
  const mends = async (why: string): Promise<string[]> => {
    refusals = Object.fromEntries([...VIPS, ...LOAD_BALANCER_ADDRESSES].map((address) => [address, why]));
    return (await runProbe({}, [])).map(({ hint }) => hint);
  };
  assert.match(
    (await mends("/v2.0/ports of the cloud answers 403: disallowed by policy")).join("\n"),
    /^.*role member.*$/,
  );
  assert.match((await mends("/v2.0/ports of the cloud answers 503")).join("\n"), /^.*that Neutron works.*$/);
  assert.equal((await mends("already allocated")).length, 8);
});

test("an address on a port that this project can see is not attributed to another project", async () => {
  ports = { own: ["203.0.113.100"] };
  assert.deepEqual(await runProbe({}, []), []);
  assert.deepEqual(Object.keys(ports), ["own"]);
});

test("the probe is skipped for the cluster's own addresses, and when the cloud cannot be queried", async () => {
  const none = (): Promise<CloudSession> => Promise.reject(new Error("no way in"));
  assert.deepEqual(await runProbe({ external: { ...(dualStack()["external"] as object), reserveVips: false } }), []);
  assert.deepEqual(portRequests, []);
  assert.deepEqual(await runProbe({}, [], none), []);
});

test("read-only credentials are reported, even though Neutron would let them create ports", async () => {
  const reader = Object.create(session, { roles: { value: ["reader"] } }) as CloudSession;
  const addresses = [{ path: "vips.www.ipv4", address: VIPS[0]! }];
  assert.deepEqual(await checkCloudUserRole({ source: "openstack" }, addresses, () => Promise.resolve(session)), []);
  const [problem] = await checkCloudUserRole({ source: "openstack" }, addresses, () => Promise.resolve(reader));
  assert.match(`${problem!.cause}; ${problem!.hint}`, /only the role reader; .*role member/);
});

test("a new address for an existing server must be free, but needs no port quota", async () => {
  const moves = [{ path: "external.ipv4.loadBalancers", address: "203.0.113.50", machine: "stands" }];
  for (const [why, problems] of Object.entries({ "answers 409: Quota exceeded": 0, "already allocated": 1 })) {
    refusals = { "203.0.113.50": why };
    assert.equal(
      (await probeAddresses(createPlan(specOf(dualStack())), moves, () => Promise.resolve(session))).length,
      problems,
    );
  }
});

test("a probe port that cannot be deleted fails the run, and the error names it", async () => {
  acceptsAnySecurityGroup = true;
  const call: CloudSession["call"] = (...args) =>
    args[2] === "DELETE" ? Promise.reject(new Error("answers 503")) : session.call(...args);
  const failing = Object.create(session, { call: { value: call } }) as CloudSession;
  await assert.rejects(
    runProbe({}, [], () => Promise.resolve(failing)),
    /503\)\. Run: openstack port delete p1$/,
  );
});
