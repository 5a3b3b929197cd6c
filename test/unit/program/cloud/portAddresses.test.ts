import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, beforeEach, test, describe } from "node:test";
import { CloudSession } from "../../../../clients/openstack/session.ts";
import type { Problem } from "../../../../core/config/problems.ts";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { addPortAddresses } from "../../../../program/cloud/portAddresses.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

/* Tests the Neutron requests that precede a move to another external network. */

interface Port {
  fixed_ips: { subnet_id: string; ip_address: string }[];
  allowed_address_pairs: { ip_address: string; mac_address?: string }[];
}

const SUBNETS = [
  { id: "v4", cidr: "203.0.113.0/24" },
  { id: "old", cidr: "2001:db8:45::/48" },
  { id: "new", cidr: "2001:db8:46::/48" },
];

/** The state of a minimal fake Neutron and Keystone. */
const neutron = {
  ports: new Map<string, Port>(),
  subnets: SUBNETS,
  refusal: undefined as string | undefined,
  refused: "",
};

let http: Server;
let url: string;

before(async () => {
  http = createServer((request, response) => {
    let text = "";
    request.on("data", (chunk: Buffer) => (text += chunk.toString()));
    request.on("end", () => {
      const log = (code: number, body: object): void => {
        response.writeHead(code, { "X-Subject-Token": "token" });
        response.end(JSON.stringify(body));
      };
      const path = request.url!;
      const id = /^\/neutron\/v2\.0\/ports\/([^/?]+)$/.exec(path)?.[1];
      if (path.endsWith("/auth/tokens")) {
        const endpoints = [{ interface: "public", region: "r", url: `${url}/neutron` }];
        log(201, { token: { catalog: [{ type: "network", endpoints }] } });
      } else if (path === "/neutron/v2.0/subnets?network_id=id-of-external") {
        log(200, { subnets: neutron.subnets });
      } else if (id === undefined) {
        log(404, {});
      } else if (request.method === "PUT") {
        if (neutron.refusal !== undefined && id === neutron.refused) {
          log(409, { NeutronError: { message: neutron.refusal } });
          return;
        }
        neutron.ports.set(id, (JSON.parse(text) as { port: Port }).port);
        log(200, {});
      } else {
        log(200, { port: { ...neutron.ports.get(id), network_id: "id-of-external" } });
      }
    });
  });
  await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
});
after(() => new Promise((resolve) => http.close(resolve)));

const PORT = "id-of-lb-dc1-external";
const ORIGINAL_PORT: Port = {
  fixed_ips: [
    { subnet_id: "v4", ip_address: "203.0.113.11" },
    { subnet_id: "old", ip_address: "2001:db8:45:b::1" },
  ],
  allowed_address_pairs: [
    { ip_address: "203.0.113.100", mac_address: "fa:16:3e:00:00:01" },
    { ip_address: "2001:db8:45:67bb::1", mac_address: "fa:16:3e:00:00:01" },
  ],
};

beforeEach(() => {
  neutron.ports = new Map(["lb-dc1", "lb-dc2", "lb-dc3"].map((id) => [`id-of-${id}-external`, ORIGINAL_PORT]));
  neutron.refusal = undefined;
  neutron.subnets = SUBNETS;
});

const moved = dualStack({
  external: {
    ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
    ipv6: { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" },
    vipRanges: ["203.0.113.96/28", "2001:db8:46:67bb::/64"],
  },
  vips: { www: { ipv4: "203.0.113.100", ipv6: "2001:db8:46:67bb::1" } },
});

async function runAddPortAddresses(
  now: RawStack,
  state = (all: StateResource[]) => all,
): Promise<{ problems: Problem[]; opened: number }> {
  let opened = 0;
  const open = (): Promise<CloudSession> => {
    opened++;
    return CloudSession.open({ auth: { auth_url: url, username: "u", password: "p" }, interface: "public" });
  };
  const standing = parseDeployedState(state(stateOf(createPlan(specOf(dualStack())))));
  const planned = createPlan(specOf(now));
  return { problems: await addPortAddresses(planned, computeClusterChange(planned, standing), open), opened };
}

describe("the ports of load balancers that move to another external network", () => {
  test("get the planned addresses in addition to their current ones", async () => {
    assert.deepEqual((await runAddPortAddresses(moved)).problems, []);
    assert.deepEqual(neutron.ports.get(PORT), {
      fixed_ips: [...ORIGINAL_PORT.fixed_ips, { subnet_id: "new", ip_address: "2001:db8:46:b::1" }],
      allowed_address_pairs: [...ORIGINAL_PORT.allowed_address_pairs, { ip_address: "2001:db8:46:67bb::1" }],
    });
    const once = neutron.ports.get(PORT);
    await runAddPortAddresses(moved);
    assert.deepEqual(neutron.ports.get(PORT), once);
  });

  test("replace single VIPs with the range that contains them, because Neutron allows only ten address pairs", async () => {
    const pairs = Array.from({ length: 10 }, (_, index) => ({ ip_address: `2001:db8:46:67bb::${index + 1}` }));
    neutron.ports.set(PORT, { ...ORIGINAL_PORT, allowed_address_pairs: pairs });
    const vips = pairs.map(({ ip_address: ipv6 }, index): [string, object] => [
      `v${index}`,
      { ipv4: `203.0.113.${97 + index}`, ipv6, primary: index === 0 },
    ]);
    await runAddPortAddresses({ ...moved, vips: Object.fromEntries(vips) });
    const ranges = ["203.0.113.96/28", "2001:db8:46:67bb::/64"];
    assert.deepEqual(
      neutron.ports.get(PORT)!.allowed_address_pairs,
      ranges.map((ip_address) => ({ ip_address })),
    );
  });

  test("lose stray addresses from an interrupted or reverted move", async () => {
    const stray = { subnet_id: "other", ip_address: "2001:db8:47:b::1" };
    neutron.ports.set(PORT, { ...ORIGINAL_PORT, fixed_ips: [...ORIGINAL_PORT.fixed_ips, stray] });
    await runAddPortAddresses(moved);
    assert.ok(!neutron.ports.get(PORT)!.fixed_ips.some(({ subnet_id }) => subnet_id === "other"));
  });

  test("regain addresses that the state records but a killed run has already released", async () => {
    const now = { subnet_id: "new", ip_address: "2001:db8:46:b::1" };
    neutron.ports.set(PORT, { ...ORIGINAL_PORT, fixed_ips: [ORIGINAL_PORT.fixed_ips[0]!, now] });
    await runAddPortAddresses(moved);
    assert.deepEqual(neutron.ports.get(PORT)!.fixed_ips, [ORIGINAL_PORT.fixed_ips[0], now, ORIGINAL_PORT.fixed_ips[1]]);
    // An address cannot be regained if the provider has deleted its subnet.
    neutron.ports.set(PORT, { ...ORIGINAL_PORT, fixed_ips: [ORIGINAL_PORT.fixed_ips[0]!, now] });
    neutron.subnets = SUBNETS.filter(({ id }) => id !== "old");
    assert.deepEqual((await runAddPortAddresses(moved)).problems, []);
    assert.deepEqual(neutron.ports.get(PORT)!.fixed_ips, [ORIGINAL_PORT.fixed_ips[0], now]);
  });

  test("are not queried if no load balancer moves", async () => {
    assert.deepEqual(await runAddPortAddresses(dualStack({ database: { port: 3307 } })), { problems: [], opened: 0 });
  });

  for (const [title, order, words] of [
    [
      "a request that Neutron refuses",
      () => {
        neutron.refusal = "IP address in use";
        neutron.refused = PORT;
      },
      /^cannot add the new addresses to the port of lb-dc1: .*failed with HTTP 409: IP address in use$/,
    ],
    [
      "a missing subnet",
      () => (neutron.subnets = SUBNETS.slice(0, 2)),
      /^cannot .* of lb-dc3: no subnet of the network contains 2001:db8:46:d::1$/,
    ],
  ] as const) {
    test(`${title} is reported with the stack key that caused it, and leaves all ports unchanged`, async () => {
      order();
      const { problems } = await runAddPortAddresses(moved);
      assert.deepEqual(
        problems.map(({ path }) => path),
        ["external.ipv6.prefix"],
      );
      assert.match(problems[0]!.cause, words);
      assert.deepEqual([...neutron.ports.values()], [ORIGINAL_PORT, ORIGINAL_PORT, ORIGINAL_PORT]);
    });
  }
});
