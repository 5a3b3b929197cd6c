import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { cluster, lab, openTestStack, stackFile, runCli, VIPS } from "../harness/support.ts";
import { type JsonFinding, Verifier } from "../harness/verifier.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const ADDRESSES = cluster.listVipAddresses(["ipv4", "ipv6"]);

describe("conditions that `ha-cluster verify` distinguishes from drift", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let verifier: Verifier;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
    verifier = new Verifier(stack);
  });
  after(() => folder.remove());

  test("if the operator's machine has no IPv6, the IPv6 VIPs are checked from a load balancer", async () => {
    const elsewhere = new Verifier(stack, ["perl", join(import.meta.dirname, "without-ipv6.pl")]);
    await elsewhere.waitUntilClean();
    const master = await cluster.waitForVrrpMaster(ADDRESSES);
    const chain = "add chain ip6 deaf input { type filter hook input priority -200; }";
    await lab.sshOrThrow(
      master,
      `nft 'add table ip6 deaf; ${chain}; add rule ip6 deaf input tcp dport 80 reject with tcp reset'`,
    );
    try {
      const { found } = await elsewhere.findings();
      const urls = found.filter(({ check }) => check === "outside");
      assert.deepEqual(
        urls.map(({ where }) => where),
        Object.values(VIPS).map(({ ipv6 }) => `http://[${ipv6}]/`),
      );
      for (const { found: error } of urls) assert.match(error, /, requested from test-lb-/);
    } finally {
      await lab.sshOrThrow(master, "nft delete table ip6 deaf");
    }
  });

  test("a drained server is a warning", async () => {
    const server = async (...words: string[]): Promise<string> => {
      const { code, stdout, stderr } = await runCli("server", stack, ...words);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };
    await server("drain", "app-dc1-1");
    const { code, found } = await verifier.findings();
    assert.deepEqual(
      [code, ...found.map(({ severity, where }) => `${severity} ${where}`)],
      [0, "warning test-app-dc1-1"],
    );
    assert.match(found[0]!.hint, /^ha-cluster server ready test-app-dc1-1 /);
    assert.match(await server("status"), /^test-app-dc1-1 +drain +drain +drain *$/m);
    await server("ready", "app-dc1-1");
    await verifier.waitUntilClean();
  });

  test("a pending reboot is a warning, which fails --strict", async () => {
    const marks = "/run/reboot-required /run/reboot-required.pkgs";
    await lab.sshOrThrow("test-db-dc1", `echo libc6 | tee ${marks}`);
    try {
      const { code, stdout, stderr } = await verifier.run("--strict", "--json");
      const { findings: found } = JSON.parse(stdout) as { findings: JsonFinding[] };
      assert.deepEqual(
        [code, ...found.map((each) => `${each.where} ${each.what}: ${each.found}`)],
        [3, "test-db-dc1 reboot: required by libc6"],
        stderr,
      );
    } finally {
      await lab.sshOrThrow("test-db-dc1", `rm ${marks}`);
    }
  });

  test("an undeployed change to the stack file is a warning, and --repair refuses to roll it out", async () => {
    const moved = await openTestStack(stackFile().set("services.web.healthCheck", "/"), folder.path);
    try {
      await lab.sshOrThrow("test-app-dc1-1", "systemctl stop app");
      const { code, stdout, stderr } = await verifier.run("--repair", "--json");
      assert.equal(code, 1);
      assert.match(stderr, /Repair refused: the stack file or the program has changed/);
      const { findings: found } = JSON.parse(stdout) as { findings: JsonFinding[] };
      assert.ok(found.some(({ check, severity }) => check === "stack" && severity === "warning"));
      assert.ok(found.some(({ where, check }) => where === "test-app-dc1-1" && check === "daemons"));
    } finally {
      await lab.sshOrThrow("test-app-dc1-1", "systemctl start app");
      stack = await openTestStack(stackFile(), folder.path);
    }
    assert.equal(moved.options.configFile, stack.options.configFile);
    await verifier.waitUntilClean();
  });
});
