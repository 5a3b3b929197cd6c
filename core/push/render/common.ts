import { hash } from "node:crypto";
import { basename } from "node:path";
import { SERVER_SCRIPTS_DIR, type ConfigFile, file } from "../../base/file.ts";
import { BOOT_ROLLBACK_UNIT } from "../../tiers/balancer/render/recoverService.ts";
import { DRAIN_SYSTEMD_UNIT, RELAY_SYSTEMD_UNIT } from "../../tiers/balancer/render/relay.ts";
import type { ScriptsWithRoles, ServerRolesByScript } from "./scripts.ts";
import { TICKLE_UNIT_FILE } from "../../tiers/app/render/tickle.ts";
import { renderAutoUpgradeExclusions } from "./updates.ts";
import { renderReleaseTransferService } from "../../tiers/app/render/appFiles.ts";
import { renderSampleAppFiles, type SampleAppFiles } from "../../tiers/app/samples.ts";
import { HAPROXY_TIMERS } from "../../tiers/balancer/plan/timers.ts";
import { renderProxyFiles } from "../../tiers/app/proxy/proxyFiles.ts";
import { DEFAULT_APP_PORT } from "../../tiers/app/schema/appServers.ts";
import { RUNTIMES } from "../../tiers/app/runtimes.ts";
import { BACKUP_UNITS } from "../../tiers/backup/backupFiles.ts";
import { DATABASE_ENGINES } from "../../tiers/database/engines.ts";
import { HAPROXY_AGENT_UNIT_FILE } from "../../tiers/app/agent.ts";

/**
 * Collects the configuration file contents that are the same in every cluster, each named after its digest. They are
 * uploaded with the server scripts, so the Pulumi state stores them once instead of twice per server; see
 * {@link compactBundle}. A changed text gets a new name, which triggers a push to the servers that use it.
 */
export function collectSharedFileContents(samples: SampleAppFiles): ScriptsWithRoles {
  const filesByOwner: Record<string, ConfigFile[]> = {
    "load-balancer": [
      file("ha-cluster-recover.service", BOOT_ROLLBACK_UNIT),
      file("ha-cluster-relay.service", RELAY_SYSTEMD_UNIT),
      file("ha-cluster-drain.service", DRAIN_SYSTEMD_UNIT),
    ],
    database: [...BACKUP_UNITS],
    "app-server": [
      file("app-release@.service", renderReleaseTransferService(`${SERVER_SCRIPTS_DIR}/give-release.sh`)),
      HAPROXY_AGENT_UNIT_FILE,
      TICKLE_UNIT_FILE,
    ],
  };
  for (const [name, { staticConfigFiles: common, heldPackages, services }] of Object.entries(DATABASE_ENGINES))
    filesByOwner[`database/${name}`] = [...common, ...renderAutoUpgradeExclusions(heldPackages, services)];
  for (const [name, { capacity, renderConfigFiles: files, defaultCommand: command }] of Object.entries(RUNTIMES))
    filesByOwner[`app-server/${name}`] = [
      ...files({ capacity, port: DEFAULT_APP_PORT, serversNamed: "app" }).filter(({ text }) => text !== ""),
      ...renderProxyFiles({ runtime: name, capacity, command, proxy: HAPROXY_TIMERS }),
      ...renderSampleAppFiles(name, samples),
    ];
  const owners: ServerRolesByScript = {};
  for (const [owner, files] of Object.entries(filesByOwner))
    for (const name of files.map(fileNameWithContentHash)) owners[name] = [owners[name] ?? [], owner].flat().join();
  const all = [...renderAutoUpgradeExclusions(), ...Object.values(filesByOwner).flat()];
  return { scripts: Object.fromEntries(all.map((each) => [fileNameWithContentHash(each), each.text])), owners };
}

function fileNameWithContentHash({ path, text }: ConfigFile): string {
  return `${basename(path)}-${hash("sha256", text).slice(0, 12)}`;
}
