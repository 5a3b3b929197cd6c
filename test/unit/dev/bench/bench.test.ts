import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test, describe } from "node:test";
import type { ConfigFile } from "../../../../core/base/file.ts";
import { readStackFile } from "../../../../core/config/readStackFile.ts";
import { validateAndPlan } from "../../../../core/plan/load.ts";
import type { Plan } from "../../../../core/plan/plan.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { bundleFiles } from "../../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../../core/push/render/serverFiles.ts";
import { renderLoadBalancerFiles } from "../../../../core/tiers/balancer/render/balancerFiles.ts";
import { applyConfigVariant, applyVariantToBundle } from "../../../../dev/bench/push/variant.ts";
import { scaleStackFile, MIN_CLUSTER_SIZE } from "../../../../dev/bench/stack.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { StackFile } from "../../../../dev/harness/stackFile.ts";
import { temporaryFolder } from "../../../support/folder.ts";

function planWithServerCount(servers: number): Plan {
  const folder = temporaryFolder();
  try {
    const file = scaleStackFile(StackFile.read(join(ROOT, "Pulumi.dev.yaml")), servers).write(
      join(folder.path, "stack.yaml"),
    );
    const { plan, problems } = validateAndPlan(readStackFile(file).raw, "bench", new Date());
    assert.ok(plan, JSON.stringify(problems));
    return plan;
  } finally {
    folder.remove();
  }
}

describe("stack files of the benchmarks", () => {
  for (const servers of [MIN_CLUSTER_SIZE, 30, 300]) {
    test(`a stack file scaled to ${servers} servers plans that many servers`, () => {
      const { loadBalancers, databases, appServers } = planWithServerCount(servers);
      assert.equal(loadBalancers.length + databases.length + appServers.length, servers);
    });
  }
});

describe("benchmark variants of the configuration files", () => {
  const plan = planWithServerCount(MIN_CLUSTER_SIZE);
  const files = renderLoadBalancerFiles(plan, plan.loadBalancers[0]!);
  const text = (each: ConfigFile[], path: string): string => each.find((file) => file.path === path)!.text;

  test("applying a variant to a bundle equals applying it to each file", () => {
    for (const variant of ["base", "full", "line"] as const) {
      assert.equal(
        applyVariantToBundle(bundleFiles(files), variant),
        bundleFiles(files.map((file) => applyConfigVariant(file, variant))),
      );
    }
    assert.equal(applyVariantToBundle(bundleFiles(files), "base"), bundleFiles(files));
  });

  test("a full push changes every file", () => {
    for (const file of files) assert.notEqual(applyConfigVariant(file, "full").text, file.text, file.path);
  });

  test("the `line` variant changes exactly one line of haproxy.cfg", () => {
    const varied = files.map((file) => applyConfigVariant(file, "line"));
    const changed = files.filter((file) => text(varied, file.path) !== file.text).map((file) => file.path);
    assert.deepEqual(changed, ["/etc/haproxy/haproxy.cfg"]);
    const [before, after] = [files, varied].map((each) => text(each, changed[0]!).split("\n"));
    assert.equal(before!.filter((line, index) => line !== after![index]).length, 1);
  });
});

describe("the benchmark's Ansible playbook", () => {
  const plan = planWithServerCount(MIN_CLUSTER_SIZE);
  const readWithImports = (name: string): string =>
    readFileSync(join(ROOT, "dev/bench/push/playbook", name), "utf8").replace(
      /import_tasks: (\S+)/g,
      (_, imported: string) => readWithImports(imported),
    );
  const plays = { "load-balancers": plan.loadBalancers, databases: plan.databases, "app-servers": plan.appServers };

  for (const [play, [server]] of Object.entries(plays))
    test(`installs every file that pulumi up installs on ${play}`, () => {
      const playbook = readWithImports(`${play}.yml`);
      const missing = renderServerFiles(plan, server!, readNodeFiles().samples)
        .map(({ path }) => path)
        // The inventory lists the files in these folders.
        .filter((path) => !/^\/etc\/(ha-cluster|systemd\/system)\//.test(path))
        .filter((path) => !playbook.includes(basename(path)));
      assert.deepEqual(missing, []);
    });
});
