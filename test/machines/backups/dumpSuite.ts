import { after, before } from "node:test";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { BackupSite } from "./backupSite.ts";
import { registerDumpFidelityTests } from "./dumpFidelity.ts";
import { registerTestRestoreTests } from "./testRestores.ts";

/** Registers the tests of dump contents and scheduled test restores. @returns a getter for their cluster */
export function registerDumpSuite(engine: string): () => BackupSite {
  let site: Site;
  let backupSite: BackupSite;
  before(async () => {
    site = Site.open();
    backupSite = new BackupSite(site, engine);
    await backupSite.build();
    await backupSite.configureBackup({ testEveryDays: 7 });
    assertDone(await backupSite.push());
  });
  after(() => site.close());

  registerDumpFidelityTests(engine, () => backupSite);
  // The engines share the code that schedules test restores.
  if (engine === "postgresql") registerTestRestoreTests(() => backupSite);
  return () => backupSite;
}
