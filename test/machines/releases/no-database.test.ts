import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { SECRETS } from "../../support/changes.ts";
import { allowSampleApp, bootApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import { testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

test("a group that changes to `database: none` keeps no credentials, not even in rollback copies", async (t) => {
  const site = Site.open();
  t.after(() => site.close());
  const planWith = (database: string) => createPlan(testNetworkSpec({ appServers: { app: { database } } }));
  const derived = new DerivedSecrets(SECRETS.root);
  const machine = await bootApp(site, "app1", planWith("app").appServers[0]!);
  await allowSampleApp(machine);

  /** Returns the application's variables, and the files that contain the built-in password. */
  async function deploy(database: string): Promise<string> {
    const plan = planWith(database);
    const node = plan.appServers[0]!;
    const secrets = renderServerSecrets(plan, node, SECRETS, derived);
    assertDone(await machine.push("app-server", "secrets", bundleFiles(secrets)));
    const files = renderServerFiles(plan, node, readNodeFiles().samples);
    assertDone(await machine.push("app-server", "files", bundleFiles(files)));
    return machine.output(`grep -zo '^DATABASE_[A-Z]*' /proc/$(systemctl show --value -p MainPID app)/environ | sort -z | xargs -0
      grep -rlFs -D skip ${derived.databasePassword("app")} /etc /run /srv /var/lib/ha-cluster || :`);
  }

  assert.match(await deploy("app"), /DATABASE_PASSWORD DATABASE_PORT DATABASE_URL DATABASE_USER\n.*secrets\/app\.env/s);
  assert.equal(await deploy("none"), "DATABASE_HOST DATABASE_PORT");
});
