import { createHash } from "node:crypto";
import { basename } from "node:path";
import { SCRIPTS, type ConfigFile, file } from "../base/file";
import { RECOVER_SERVICE } from "./recoverService";
import { DRAIN_SERVICE, RELAY_SERVICE } from "./relay";
import type { AllScripts, ScriptOwners } from "./scripts";
import { updateExclusionFiles } from "./updates";
import { renderReleaseService } from "./app/files";
import { sampleFiles, type Samples } from "../tiers/app/samples";
import { RUNTIMES } from "../tiers/app/runtimes";
import { BACKUP_UNITS } from "../tiers/backup/files";
import { ENGINES } from "../tiers/database/engines";
import { AGENT_UNIT } from "../tiers/app/agent";

/**
 * The file contents that are the same in every cluster, each named after its digest. They are shipped with the scripts,
 * so the state stores them once instead of twice per server; see {@link compactBundle}. A changed text gets a new name,
 * which triggers a push to the servers that use it.
 */
export function collectSharedTexts(samples: Samples): AllScripts {
  const filesByOwner: Record<string, ConfigFile[]> = {
    "load-balancer": [
      file("ha-cluster-recover.service", RECOVER_SERVICE),
      file("ha-cluster-relay.service", RELAY_SERVICE),
      file("ha-cluster-drain.service", DRAIN_SERVICE),
    ],
    database: [...BACKUP_UNITS],
    "app-server": [file("app-release@.service", renderReleaseService(`${SCRIPTS}/give-release.sh`)), AGENT_UNIT],
  };
  for (const [name, { commonFiles: common, heldPackages: held, services }] of Object.entries(ENGINES))
    filesByOwner[`database/${name}`] = [...common, ...updateExclusionFiles(held, services)];
  for (const [name, { capacity, files }] of Object.entries(RUNTIMES))
    filesByOwner[`app-server/${name}`] = [...files(capacity), ...sampleFiles(name, samples)];
  const owners: ScriptOwners = {};
  for (const [owner, files] of Object.entries(filesByOwner))
    for (const name of files.map(sharedTextName)) owners[name] = [owners[name] ?? [], owner].flat().join();
  const all = [...updateExclusionFiles(), ...Object.values(filesByOwner).flat()];
  return { scripts: Object.fromEntries(all.map((each) => [sharedTextName(each), each.text])), owners };
}

function sharedTextName({ path, text }: ConfigFile): string {
  return `${basename(path)}-${createHash("sha256").update(text).digest("hex").slice(0, 12)}`;
}
