import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { stringify } from "yaml";
import { StackFile } from "../../dev/harness/stackFile.ts";
import { LAB_PASSPHRASE, ROOT } from "../../dev/harness/lab/paths.ts";
import { exec } from "../../clients/process/exec.ts";
import type { ClusterOutputs } from "../../clients/ssh/fleet.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import type { HostFinding } from "../../program/hosts/findings.ts";
import { temporaryFolder } from "../support/folder.ts";
import { parseLostRuleDigests } from "../support/handwrittenConfigs.ts";
import { setAllowedAddresses } from "./harness/ports.ts";
import { cluster, INTERNAL_VIP, lab, openTestStack, stackFile, VIPS } from "./harness/support.ts";

/** Builds a configuration that treats this cluster's load balancers as existing hosts. */
function existingStack({ servers, sshPrivateKey, sshKnownHosts }: ClusterOutputs): object {
  const hosts = cluster.loadBalancers.map((hostname) => {
    const { datacenter, external, internal } = servers[hostname]!;
    const line = sshKnownHosts.find((known) => known.split(" ")[0]!.split(",").includes(external!.ipv4))!;
    const hostKey = line.split(" ").slice(1, 3).join(" ");
    return [datacenter, { hostname, release: "debian-13", external, internal, user: "debian", hostKey }] as const;
  });
  const apps = cluster.appServers.map((name) => servers[name]!.internal);
  return {
    machines: { source: "existing", privateKey: sshPrivateKey, loadBalancers: Object.fromEntries(hosts) },
    datacenters: { dc1: {}, dc2: {}, dc3: {} },
    external: {
      ipv4: { cidr: "203.0.113.192/26", gateway: "203.0.113.193" },
      ipv6: { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" },
      vipRanges: ["203.0.113.240/29", "2001:db8:46:67bb::/64"],
    },
    internal: { cidr: "198.51.100.128/25", vip: INTERNAL_VIP },
    vips: { www: { ...VIPS.www, primary: true } },
    // Matches the database timeouts in the deployed haproxy.cfg.
    services: { web: { http: 80, healthCheck: "/healthz", timeouts: { server: 28_860, tunnel: 28_860 } } },
    appServers: { app: { port: 8080, addresses: apps } },
    rootSecret: randomBytes(33).toString("base64"),
  };
}

describe("preflight", () => {
  const folder = temporaryFolder();
  const file = join(folder.path, "Pulumi.hosts.yaml");
  let stack: Stack;

  before(async () => {
    stack = await openTestStack(stackFile(), folder.path);
    const config = Object.entries(existingStack(await stack.outputs<ClusterOutputs>({ secrets: true })));
    const keys = Object.fromEntries(config.map(([key, value]) => [`ha-cluster:${key}`, value as unknown]));
    writeFileSync(file, stringify({ config: keys }), { mode: 0o600 });
    await Stack.open({ name: "hosts", configFile: file, state: folder.path, passphrase: LAB_PASSPHRASE });
  });
  after(() => folder.remove());

  async function preflight(): Promise<{ code: number; findings: HostFinding[] }> {
    const args = ["commands/bin.js", "preflight", "--stack", "hosts", "--config-file", file, "--json"];
    const env = { PULUMI_BACKEND_URL: `file://${folder.path}`, PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE };
    const result = await exec(process.execPath, args, { cwd: ROOT, env: { ...process.env, ...env } });
    assert.ok(result.code < 2, result.stderr);
    return { code: result.code, findings: JSON.parse(result.stdout) as HostFinding[] };
  }

  test("reports only that the database listener would be lost", async () => {
    const { code, findings } = await preflight();
    const digests = parseLostRuleDigests(findings.map(({ hint }) => hint).join("\n"));
    StackFile.read(file).set("machines.acceptLostRules", digests).write(file);
    assert.deepEqual([code, findings.length], [1, 1], JSON.stringify(findings));
    assert.ok(findings[0]!.what.includes(`frontend database-in: bind ${INTERNAL_VIP}:`), findings[0]!.what);
  });

  test("reports a VIP blocked by port security, filtered VRRP and an unreachable backend, but no accepted loss", async () => {
    const [victim, other] = cluster.loadBalancers as [string, string];
    const [app] = cluster.appServers as [string];
    const vips = Object.values(VIPS).flatMap((vip) => [vip.ipv4, vip.ipv6]);
    // A separate table, which is evaluated before the server's own rules.
    const filter = `table inet ha_cluster_test {
      chain input { type filter hook input priority -10; ip6 nexthdr 112 drop; }
    }`;
    try {
      await setAllowedAddresses(
        `${victim}-external`,
        vips.filter((address) => address !== VIPS.www.ipv6),
      );
      await lab.sshWithInput(other, "nft -f -", filter);
      await lab.sshOrThrow(app, "systemctl stop app");
      const { code, findings } = await preflight();
      assert.equal(code, 1);
      const said = findings.map(({ host, what }) => `${host} ${what}`).join("\n");
      assert.match(
        said,
        new RegExp(`^${victim} is not allowed to send from ${VIPS.www.ipv6} \\(external IPv6\\)`, "m"),
      );
      assert.match(said, new RegExp(`^${victim} VRRP does not reach ${other} on the external IPv6 network`, "m"));
      assert.match(said, new RegExp(`^${victim} cannot connect to the backend .*:8080$`, "m"));
      assert.doesNotMatch(said, /database-in/);
      assert.ok(findings.every(({ level, hint }) => level === "problem" && hint !== ""));
    } finally {
      await lab.sshOrThrow(app, "systemctl start app");
      await lab.ssh(other, "nft delete table inet ha_cluster_test");
      await setAllowedAddresses(`${victim}-external`, vips);
    }
    await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
  });
});
