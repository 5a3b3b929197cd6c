import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../../core/plan/plan";
import { bundleFiles } from "../../../core/render/bundle";
import { renderServerFiles } from "../../../core/render/files";
import { renderServerSecrets } from "../../../core/render/secrets";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import { DerivedSecrets } from "../../../core/secrets/derive";
import { SECRETS } from "../../support/changes";
import { allowSampleApp, bootApp } from "../harness/apps";
import { assertDone } from "../harness/databases";
import { testNetworkSpec } from "../harness/rendered";
import { Site } from "../harness/site";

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
