import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { createPlan } from "../../core/plan/plan.ts";
import { renderPacemakerConfig } from "../../core/tiers/storage/render/pacemaker.ts";
import { temporaryFolder } from "../support/folder.ts";
import { dualStack, specOf } from "../support/specs.ts";

const [FIRST, SECOND, QUORUM] = ["dev-storage-dc1", "dev-storage-dc2", "dev-storage-dc3"] as const;
const CIB = renderPacemakerConfig(createPlan(specOf(dualStack({ storage: { size: 1 } }))).storage!);

const folder = temporaryFolder();
after(() => folder.remove());

/** Runs Pacemaker's scheduler offline. Returns the actions in the order of execution, and the resulting CIB. */
function simulate(input: string, ...events: string[]) {
  const result = join(folder.path, "result.xml");
  const args = ["--xml-pipe", "--simulate", "--save-output", result, ...events];
  const output = execFileSync("crm_simulate", args, {
    input,
    encoding: "utf8",
    env: { ...process.env, CIB_shadow_dir: folder.path },
  });
  const actions = output.matchAll(/Resource action: +(\w+)\S* +(start|stop|promote|demote) on (\S+)|Fencing (\S+)/g);
  return {
    actions: [...actions].map(([, id, action, node, fenced]) =>
      fenced ? `fence ${fenced}` : `${action} ${id} ${node}`,
    ),
    cib: readFileSync(result, "utf8"),
  };
}

/**
 * Simulates the start of the storage cluster.
 *
 * @param scores DRBD's promotion scores by host name. Pacemaker makes the node with the highest score the primary.
 */
function startCluster(scores: Record<string, number> = { [FIRST]: 10001, [SECOND]: 10000 }, cib = CIB) {
  const nodes = [FIRST, SECOND, QUORUM].map((node, index) => {
    const score = node in scores ? `<nvpair id="${node}-score" name="master-drbd" value="${scores[node]}"/>` : "";
    return `<node id="${index + 1}" uname="${node}"><instance_attributes id="${node}">${score}</instance_attributes></node>`;
  });
  const input = cib.replace("<nodes/>", `<nodes>${nodes.join("")}</nodes>`);
  return simulate(input, "--quorum=true", ...[FIRST, SECOND, QUORUM].map((node) => `--node-up=${node}`));
}

const startOn = (node: string) =>
  ["promote drbd", "start mount", "start vip", "start nfs", "start volume"].map((step) => `${step} ${node}`);

describe("the Pacemaker configuration of the shared storage", () => {
  test("crm_verify accepts it, but not with a broken constraint", () => {
    const verify = (input: string) => execFileSync("crm_verify", ["--xml-pipe"], { input, stdio: "pipe" });
    verify(CIB);
    assert.throws(() => verify(CIB.replace('then="nfs-service"', 'then="missing"')));
  });

  test("the start order is promotion, mount, VIP, NFS, volume check, and nothing runs on the quorum node", () => {
    const { actions } = startCluster();
    assert.deepEqual(actions.slice(0, 2).sort(), [`start drbd ${FIRST}`, `start drbd ${SECOND}`]);
    assert.deepEqual(actions.slice(2), startOn(FIRST));
  });

  test("a failed primary is fenced before the other data node takes over", () => {
    assert.deepEqual(simulate(startCluster().cib, `--node-fail=${FIRST}`).actions, [
      `fence ${FIRST}`,
      ...startOn(SECOND),
    ]);
  });

  test("a primary whose volume hangs is fenced, with no attempt to stop anything", () => {
    // `--op-inject` records the result 1 (error), which Pacemaker also gives to an operation that timed out.
    assert.deepEqual(simulate(startCluster().cib, `--op-inject=volume_monitor_20000@${FIRST}=1`).actions, [
      `fence ${FIRST}`,
      ...startOn(SECOND),
    ]);
  });

  test("a failure of the secondary's DRBD leaves the primary alone", () => {
    const events = [`--op-inject=drbd_monitor_31000@${SECOND}=1`, `--op-fail=drbd_stop_0@${SECOND}=1`];
    const { actions, cib } = simulate(startCluster().cib, ...events);
    assert.deepEqual([...actions, ...simulate(cib).actions], [`stop drbd ${SECOND}`, `fence ${SECOND}`]);
  });

  test("a push adds the volume check to a running cluster, and restarts nothing", () => {
    const live = join(folder.path, "live.xml");
    writeFileSync(live, startCluster(undefined, CIB.replace(/<primitive id="volume"[^]*?<\/primitive>/, "")).cib);
    const script = join(import.meta.dirname, "../../core/tiers/storage/server/pacemaker.sh");
    execFileSync("sh", ["-c", `. ${script}; log() { :; }; PACEMAKER_CIB=-; pacemaker_load_config`], {
      input: CIB,
      env: { ...process.env, CIB_file: live },
    });
    assert.deepEqual(simulate(readFileSync(live, "utf8")).actions, [`start volume ${FIRST}`]);
  });

  test("a data node without current data does not take over", () => {
    assert.deepEqual(simulate(startCluster({ [FIRST]: 10000 }).cib, `--node-fail=${FIRST}`).actions, [
      `fence ${FIRST}`,
    ]);
  });

  test("a data node without quorum does not take over", () => {
    const events = [`--node-fail=${FIRST}`, `--node-fail=${QUORUM}`, "--quorum=false"];
    assert.doesNotMatch(simulate(startCluster().cib, ...events).actions.join(), /promote|start|fence/);
  });

  test("losing the quorum node moves nothing", () => {
    assert.deepEqual(simulate(startCluster().cib, `--node-fail=${QUORUM}`).actions, [`fence ${QUORUM}`]);
  });
});
