import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { parseServerAddresses, snapshotServers } from "../harness/deployedResources.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { ProviderRouter } from "../harness/providerRouter.ts";
import { cluster, lab, openTestStack, stackFile, runCliOrFail, VIPS } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";

/** `own` has the load balancers' addresses in datacenter order, and `router` the provider's router in the old network. */
const IPV4 = {
  family: "ipv4",
  old: {
    cidr: "203.0.113.192/26",
    range: "203.0.113.240/29",
    own: ["203.0.113.203", "203.0.113.204", "203.0.113.205"],
  },
  given: {
    cidr: "203.0.113.64/26",
    gateway: "203.0.113.65",
    range: "203.0.113.112/29",
    own: ["203.0.113.75", "203.0.113.76", "203.0.113.77"],
  },
  router: "203.0.113.252/26",
};
const IPV6 = {
  family: "ipv6",
  old: {
    cidr: "2001:db8:46::/48",
    range: "2001:db8:46:67bb::/64",
    own: ["2001:db8:46:b::1", "2001:db8:46:c::1", "2001:db8:46:d::1"],
  },
  given: {
    cidr: "2001:db8:47::/48",
    gateway: "2001:db8:47::1",
    range: "2001:db8:47:67bb::/64",
    own: ["2001:db8:47:b::1", "2001:db8:47:c::1", "2001:db8:47:d::1"],
  },
  router: "2001:db8:46::fe/48",
};
const NETWORK_MOVES = [IPV6, IPV4];

const NEW_VIPS = {
  www: { ipv4: "203.0.113.113", ipv6: "2001:db8:47:67bb::1" },
  api: { ipv4: "203.0.113.114", ipv6: "2001:db8:47:67bb::2" },
};

describe("moving to a new IPv4 network and a new IPv6 prefix", () => {
  const folder = temporaryFolder();
  const provider = new ProviderRouter(
    NETWORK_MOVES.map(({ family, given: { cidr, gateway }, router }) => ({
      name: `external-${family}-given`,
      cidr,
      gateway,
      routerAddress: router,
    })),
  );

  before(async () => {
    await ensureDeployed(stackFile(), folder.path);
    await provider.create();
  });
  after(async () => {
    await removeLeftovers();
    await provider.remove();
    folder.remove();
  });

  test("adding the new VIPs recreates no server and fails no request", async (t) => {
    const stack = await openTestStack(fileWithBothNetworks(), folder.path);
    const readIds = async () => new Map([...(await snapshotServers())].map(([name, is]) => [name, is.split(" ")[0]]));
    const originalIds = await readIds();
    await withAddressLog(async () => {
      await withoutFailedRequests(t, () => stack.up(), { path: "/" });
    });
    assert.deepEqual(await readIds(), originalIds);
    const now = await snapshotServers();
    for (const [index, name] of cluster.loadBalancers.entries()) {
      const said = await lab.sshOrThrow(name, "systemctl stop watch; cat /run/watched");
      for (const { old, given } of NETWORK_MOVES) {
        assertMoved(name, said, old.own[index]!, given.own[index]!);
        const addresses = parseServerAddresses(now.get(name)!);
        assert.ok(addresses.includes(given.own[index]!) && !addresses.includes(old.own[index]!), now.get(name));
      }
    }
    await stack.up(["--expect-no-changes"]);
    await runCliOrFail("verify", stack);
  });

  test("removing the old VIPs fails no request", async (t) => {
    const stack = await openTestStack(fileWithNewNetworks(), folder.path);
    const of = new LabCluster({ ...cluster.facts, vips: [NEW_VIPS.www, NEW_VIPS.api] });
    await withoutFailedRequests(t, () => stack.up(), { path: "/", of });
    await stack.up(["--expect-no-changes"]);
  });
});

function fileWithNewNetworks(): StackFile {
  return stackFile()
    .set("external.ipv4", { cidr: IPV4.given.cidr, gateway: IPV4.given.gateway })
    .set("external.ipv6", { prefix: IPV6.given.cidr, gateway: IPV6.given.gateway })
    .set(
      "external.vipRanges",
      NETWORK_MOVES.map(({ given }) => given.range),
    )
    .set("vips", { www: { ...NEW_VIPS.www, primary: true }, api: NEW_VIPS.api });
}

function fileWithBothNetworks(): StackFile {
  const file = fileWithNewNetworks()
    .set(
      "external.vipRanges",
      NETWORK_MOVES.flatMap(({ old, given }) => [given.range, old.range]),
    )
    .set("vips", {
      www: { ...VIPS.www, primary: true },
      api: VIPS.api,
      "www-there": NEW_VIPS.www,
      "api-there": NEW_VIPS.api,
    })
    .set("services.web.vips", ["www", "api", "www-there", "api-there"]);
  for (const { family, old } of NETWORK_MOVES) file.set(`external.${family}.former`, old.cidr);
  return file;
}

/** Runs a change while each load balancer logs its address changes to /run/watched. */
async function withAddressLog(change: () => Promise<void>): Promise<void> {
  const watch =
    "systemctl stop watch 2>/dev/null; systemd-run -q --unit=watch sh -c 'exec ip -o monitor address >/run/watched'";
  await Promise.all(cluster.loadBalancers.map((name) => lab.sshOrThrow(name, watch)));
  await change();
}

/** Asserts that the server got its new address before it lost the old one. */
function assertMoved(name: string, said: string, from: string, to: string): void {
  const lines = said.split("\n");
  const came = lines.findIndex((line) => line.includes(` ${to}/`) && !line.startsWith("Deleted"));
  const went = lines.findIndex((line) => line.includes(` ${from}/`) && line.startsWith("Deleted"));
  assert.ok(came !== -1 && went > came, `${name}: ${said}`);
}
