import assert from "node:assert/strict";
import { test } from "node:test";
import { describeScriptUpgrade } from "../../../../core/diff/scriptVersions.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { createPlan, listServers, serverSoftwareOf } from "../../../../core/plan/plan.ts";
import { selectScriptsForRole, computeScriptsVersion } from "../../../../core/push/render/scripts.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const NODE_FILES = readNodeFiles();
const PLAN = createPlan(specOf(dualStack()));
const NEWEST = computeScriptsVersion(selectScriptsForRole(NODE_FILES, "load-balancer"));

const command = (id: string, inputs: Record<string, unknown>): StateResource => ({
  urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-scripts`,
  type: "command:remote:Command",
  inputs,
});
const scriptInstallResource = (id: string, version: string, more = ""): StateResource =>
  command(id, { create: `sudo -n timeout -k 300 900 sh .ha-cluster-scripts database ${version}${more} # as debian` });

test("the upgrade summary shows the number of servers and their old and new script versions", () => {
  const standing = parseDeployedState([
    scriptInstallResource("lb-dc1", NEWEST),
    scriptInstallResource("lb-dc2", "bbbbbbbbbbbb", " # after: rollout 7 was cut"),
    command("lb-dc3", { create: "sudo -n sh # as debian", stdin: "install_script farewell.sh" }),
  ]);
  const [line, ...more] = describeScriptUpgrade(NODE_FILES, PLAN, standing);
  assert.deepEqual(more, []);
  assert.match(
    line!,
    new RegExp(
      `^load-balancer scripts: 2 of 3 servers are updated to version ${NEWEST} \\(from an earlier release, b{12}\\), `,
    ),
  );
});

test("no script upgrade is reported for a new or up-to-date cluster", () => {
  assert.deepEqual(describeScriptUpgrade(NODE_FILES, PLAN, parseDeployedState([])), []);
  assert.deepEqual(
    describeScriptUpgrade(NODE_FILES, PLAN, parseDeployedState([scriptInstallResource("lb-dc1", NEWEST)])),
    [],
  );
});

test("a changed script affects only the tiers that run it", () => {
  const standing = parseDeployedState(
    listServers(PLAN).map((node) =>
      scriptInstallResource(
        node.id,
        computeScriptsVersion(selectScriptsForRole(NODE_FILES, node.role, serverSoftwareOf(PLAN, node))),
      ),
    ),
  );
  const concerned = (name: string): string[] =>
    describeScriptUpgrade({ ...NODE_FILES, scripts: { ...NODE_FILES.scripts, [name]: "another" } }, PLAN, standing).map(
      (line) => line.split(" ")[0]!,
    );
  assert.deepEqual(["runtime-php.sh", "engine-postgresql.sh", "kind-redis.sh"].flatMap(concerned), []);
  assert.deepEqual(["notify.sh", "haproxy.sh", "galera.sh", "runtime-python.sh", "push.sh"].map(concerned), [
    ["load-balancer"],
    ["load-balancer"],
    ["database"],
    ["app-server"],
    ["load-balancer", "database", "app-server"],
  ]);
});
