import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { parse } from "yaml";
import type { ClusterSummary } from "../../../../core/plan/describe.ts";
import { exec, type ExecResult } from "../../../../clients/process/exec.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const EXAMPLES = join(ROOT, "docs", "examples");

function plan(...args: string[]): Promise<ExecResult> {
  return exec(process.execPath, [join(ROOT, "commands/bin.js"), "plan", ...args], { cwd: ROOT });
}

describe("`ha-cluster plan`", () => {
  const folder = temporaryFolder();
  const second = join(folder.path, "Pulumi.globex.yaml");
  const text = readFileSync(join(EXAMPLES, "Pulumi.acme.yaml"), "utf8");

  before(() => {
    copyFileSync(join(ROOT, "Pulumi.yaml"), join(folder.path, "Pulumi.yaml"));
    writeFileSync(join(folder.path, "Pulumi.acme.yaml"), text);
  });
  after(() => folder.remove());

  for (const name of ["acme", "existing", "hosts"])
    test(`accepts the unmodified example Pulumi.${name}.yaml`, async () => {
      const { code, stderr } = await plan(join(EXAMPLES, `Pulumi.${name}.yaml`));
      assert.equal(code, 0, stderr);
    });

  test("reports address conflicts with another stack file in the folder, and accepts distinct addresses", async () => {
    writeFileSync(second, text.replaceAll(/(cloud|customer): acme/g, "$1: globex"));
    const refused = await plan(second);
    assert.equal(refused.code, 1);
    assert.match(
      refused.stderr,
      /ha-cluster:vips\.www\.ipv4\n\s+203\.0\.113\.100 is also `vips\.www\.ipv4` of Pulumi\.acme\.yaml\n/,
    );
    const alone = await plan(second, "--file-only");
    assert.equal(alone.code, 0, alone.stderr);

    writeFileSync(
      second,
      text
        .replaceAll(/(cloud|customer): acme/g, "$1: globex")
        .replace("gateway: 203.0.113.1 }", "gateway: 203.0.113.1, loadBalancers: [203.0.113.112-203.0.113.114] }")
        .replace('gateway: "2001:db8:45::1" }', 'gateway: "2001:db8:45::1", firstSubnet: "2001:db8:45:100::/64" }')
        .replace('[203.0.113.96/28, "2001:db8:45:67bb::/64"]', '[203.0.113.120/29, "2001:db8:45:1ff::/64"]')
        .replace('203.0.113.100, ipv6: "2001:db8:45:67bb::1"', '203.0.113.121, ipv6: "2001:db8:45:1ff::1"')
        .replace("203.0.113.101", "203.0.113.122"),
    );
    const taken = await plan(second);
    assert.equal(taken.code, 0, taken.stderr);
    assert.match(taken.stdout, /globex-lb-dc3:[^]*ipv4: 203\.0\.113\.114/);
  });

  test("prints YAML that ends with a summary, and takes the stack name from a file that ends in .YML", async () => {
    const file = join(folder.path, "Pulumi.initech.YML");
    writeFileSync(file, text.replace(/^ *ha-cluster:customer:.*\n/m, ""));
    const { code, stdout, stderr } = await plan(file, "--file-only");
    assert.equal(code, 0, stderr);
    assert.ok("initech-lb-dc1" in (parse(stdout) as ClusterSummary).servers);
    assert.match(stdout.split("\n").slice(-10).join("\n"), /^#.*initech[^]*3 load-balancer[^]*203\.0\.113\.100/m);
  });

  test("warns and continues if another stack file cannot be checked for address conflicts", async () => {
    writeFileSync(second, "config:\n  ha-cluster:vips: {}\n");
    const { code, stderr } = await plan(join(folder.path, "Pulumi.acme.yaml"));
    assert.equal(code, 0, stderr);
    assert.match(stderr, /\(Pulumi\.globex\.yaml\)\n\s+cannot be checked for address conflicts with this stack/);
  });
});
