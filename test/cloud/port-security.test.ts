import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../dev/harness/http.ts";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { setAllowedAddresses } from "./harness/ports.ts";
import { cluster, lab, openTestStack, stackFile, VIPS } from "./harness/support.ts";
import { temporaryFolder } from "../support/folder.ts";

const PAIRS = Object.values(VIPS).flatMap((vip) => [vip.ipv4, vip.ipv6]);
const HEALTH4 = cluster.url("ipv4", "/healthz");
const HEALTH6 = cluster.url("ipv6", "/healthz");

async function status(url: string): Promise<number> {
  return requestFromClient(lab, url).then(
    (answer) => answer.status,
    () => 0,
  );
}

describe("Neutron port security", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await openTestStack(stackFile(), folder.path);
  });
  after(() => folder.remove());

  test("a VIP is unreachable without its allowed address pair, and `up --refresh` restores the pair", async () => {
    assert.deepEqual([await status(HEALTH4), await status(HEALTH6)], [200, 200]);
    const kept = PAIRS.filter((pair) => pair !== VIPS.www.ipv6);
    for (const name of cluster.loadBalancers) await setAllowedAddresses(`${name}-external`, kept);
    await until(
      "the IPv6 VIP to become unreachable",
      () => status(HEALTH6),
      (code) => code === 0,
      { seconds: 20 },
    );
    assert.equal(await status(HEALTH4), 200, "IPv4 must be unaffected");

    await stack.up(["--refresh"]);
    await until(
      "the IPv6 VIP to be reachable again",
      () => status(HEALTH6),
      (code) => code === 200,
      { seconds: 20 },
    );
  });

  test("a server cannot use an address that has no allowed address pair", async () => {
    const stolen = "203.0.113.250";
    try {
      await lab.sshOrThrow("test-lb-dc1", `ip address add ${stolen}/32 dev eth0`);
      const { code } = await lab.runInClientNamespace("ping", "-c", "1", "-W", "1", stolen);
      assert.notEqual(code, 0);
    } finally {
      await lab.sshOrThrow("test-lb-dc1", `ip address del ${stolen}/32 dev eth0`);
    }
  });
});
