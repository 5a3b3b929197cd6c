import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { CERTIFICATE } from "../support/specs.ts";
import { cluster, lab, openTestStack, stackFile, VIPS } from "./harness/support.ts";
import { temporaryFolder } from "../support/folder.ts";

const BOTH_FAMILIES = ["ipv4", "ipv6"] as const;

describe("the IPv6 rollout", () => {
  const folder = temporaryFolder();
  const caFile = join(folder.path, "ca.pem");
  let stack: Stack;

  before(async () => {
    writeFileSync(caFile, CERTIFICATE);
    stack = await openTestStack(stackFile(), folder.path);
  });
  after(() => folder.remove());

  test("`preview --diff` shows the added lines without logging in to a server or changing it", async () => {
    const logins = async (): Promise<string> =>
      lab.sshOrThrow("test-lb-dc1", "journalctl --quiet --unit ssh --grep 'Accepted publickey for debian' | wc -l");
    const files = async (): Promise<string> =>
      lab.sshOrThrow(
        "test-lb-dc1",
        "cat /etc/keepalived/keepalived.conf /etc/haproxy/haproxy.cfg /etc/network/interfaces",
      );
    const [loginsBefore, filesBefore] = [await logins(), await files()];

    const { code, stdout } = await stack.preview(["--diff"]);
    assert.equal(code, 0, stdout);
    for (const line of [
      "vrrp_instance EXTERN6 {",
      "unicast_src_ip 2001:db8:46:b::1",
      `${VIPS.www.ipv6}/128 dev eth0`,
      `bind ${VIPS.www.ipv6}:80 transparent`,
      `bind ${VIPS.api.ipv6}:443 transparent ssl crt /etc/haproxy/certs/www.pem alpn h2,http/1.1`,
      "iface eth0 inet6 static",
      "address 2001:db8:46:b::1/48",
      "gateway 2001:db8:46::1",
    ]) {
      assert.ok(
        stdout.split("\n").some((each) => /^\s*\+/.test(each) && each.includes(line)),
        `the diff must add: ${line}`,
      );
    }
    for (const { ipv6 } of Object.values(VIPS))
      assert.match(stdout, new RegExp(`\\+ ipAddress *: "${ipv6}"`), "the diff must add an allowed address pair");

    assert.equal(await logins(), loginsBefore);
    assert.equal(await files(), filesBefore);
  });

  test("`up` deploys IPv6", async () => {
    await stack.up();
  });

  for (const { url, family } of cluster.urls(BOTH_FAMILIES)) {
    test(`${url} reaches every application server and passes on the client's address`, () =>
      cluster.assertAllServersRespond(url, family, caFile));
  }

  test("one load balancer holds the IPv4, IPv6 and internal VIPs", async () => {
    await cluster.waitForVrrpMaster(cluster.listVipAddresses(BOTH_FAMILIES));
  });

  test("haproxy listens on both families on every load balancer, without ip_nonlocal_bind", async () => {
    await cluster.assertListeningOnAllVips(BOTH_FAMILIES);
  });

  test("/etc/network/interfaces has the server's own IPv6 address and no VIP", async () => {
    for (const [index, name] of cluster.loadBalancers.entries()) {
      const interfaces = await lab.sshOrThrow(name, "cat /etc/network/interfaces");
      assert.ok(interfaces.includes(`2001:db8:46:${(11 + index).toString(16)}::1/48`));
      for (const vip of cluster.listVipAddresses(BOTH_FAMILIES)) assert.ok(!interfaces.includes(vip));
    }
  });
});
