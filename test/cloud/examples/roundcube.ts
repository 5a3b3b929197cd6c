import { join } from "node:path";
import { buildFromReadme } from "./buildFromReadme.ts";

/** Returns the Roundcube release that the commands in docs/examples/README.md prepare. */
export async function buildRoundcube(): Promise<string> {
  const ownFiles = ["roundcube/migrate.php", "roundcube/config/config.inc.php"];
  return join(await buildFromReadme("Roundcube", ownFiles), "roundcube");
}
