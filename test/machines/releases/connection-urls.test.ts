import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderTemporaryAppBundle } from "../../../core/tiers/app/state/temporaryAppBundle.ts";
import { renderRoleSecretFiles } from "../../../core/push/render/serverFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { planOwnVariables } from "../../../core/tiers/app/plan/variableReferences.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { allowSampleApp, APP_GROUP, appFiles, bootApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

const spec = specOf(dualStack({ internal: { cidr: "198.51.100.0/24", vip: "198.51.100.200" } }));
const NETWORK = "198.51.100.192/26";
const APP_PLAN = createPlan({ ...spec, internal: { ...spec.internal, cidr: NETWORK, builtAs: NETWORK } });
const environment = { ALIAS: "${DATABASE_PASSWORD} at ${DATABASE_PORT}, $${DATABASE_PORT}" };
const [GROUP] = specOf(dualStack({ appServers: { app: { environment } } })).appServers;
const NODE = { ...APP_GROUP[0], ...planOwnVariables(spec, GROUP!), connectionUrls: true };
const FILES = bundleFiles(appFiles(NODE));

let site: Site;
let machine: Machine;

async function pushSecrets(database: string, node = NODE): Promise<void> {
  const passwords = { database, vrrp: "", certificateKeys: {}, storePassword: () => "" };
  const files = renderRoleSecretFiles(APP_PLAN, node, passwords);
  assertDone(await machine.push("app-server", "secrets", bundleFiles(files)));
}

const readVariable = (name: string): Promise<string> =>
  machine.output(`tr '\\0' '\\n' </proc/$(systemctl show --value -p MainPID app)/environ | sed -n s/^${name}=//p`);
const readUrl = (): Promise<string> => readVariable("DATABASE_URL");

before(async () => {
  site = Site.open();
  machine = await bootApp(site, "app1", NODE);
  await allowSampleApp(machine);
});
after(() => site.close());

test("the application gets DATABASE_URL and its aliases, and restarts with a rotated password", async () => {
  await pushSecrets("first/one");
  assertDone(await machine.push("app-server", "files", FILES));
  assert.equal(await readUrl(), "mysql://app:first%2Fone@198.51.100.200:3306/app");
  assert.equal(await machine.output("stat -c %a /etc/ha-cluster/secrets/* | sort -u"), "600");
  await pushSecrets("second");
  assert.equal(await readUrl(), "mysql://app:second@198.51.100.200:3306/app");
  assert.equal(await readVariable("ALIAS"), "second at 3306, ${DATABASE_PORT}");
  assert.match(await machine.output("/opt/ha-cluster/exec-over-ssh.sh $$ printenv ALIAS </dev/null"), /^second at/);
});

test("a new database port reaches the URL in the first step of a two-step rollout", async () => {
  assert.ok(APP_PLAN.source === "openstack");
  const plan = { ...APP_PLAN, database: { ...APP_PLAN.database, port: 3307 } };
  const bundle = renderTemporaryAppBundle(plan, { ...NODE, port: 9000 }, FILES, [NODE.port]);
  assertDone(await machine.push("app-server", "files", bundle));
  assert.equal(await readUrl(), "mysql://app:second@198.51.100.200:3307/app");
  assert.match(await readVariable("ALIAS"), /^second at 3307/);
});

test("without the key, the URL lasts until the files are pushed, and its files are then deleted", async () => {
  await pushSecrets("second", { ...NODE, connectionUrls: false });
  assert.match(await readUrl(), /^mysql:/);
  assertDone(await machine.push("app-server", "files", bundleFiles(appFiles(APP_GROUP[0]))));
  assert.equal(await readUrl(), "");
  assert.equal(await machine.output("ls /etc/ha-cluster/secrets"), "app.env");
});
