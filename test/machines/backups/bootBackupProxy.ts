import type { Plan } from "../../../core/plan/plan.ts";
import type { BackupSecrets } from "../../../core/tiers/backup/backup.ts";
import { renderDatabaseFiles, renderDatabaseSecretFiles } from "../../../core/tiers/database/render/databaseFiles.ts";
import type { Machine } from "../harness/machine.ts";
import { assertDone } from "../harness/databases.ts";
import type { Site } from "../harness/site.ts";

export async function installFiles(
  machine: Machine,
  files: readonly Record<"path" | "mode" | "text", string>[],
): Promise<void> {
  for (const { path, mode, text } of files)
    assertDone(await machine.run(`install -D -m ${mode} /dev/null ${path} && cat >${path}`, text));
}

/** Boots the Galera server that backup clients try first, and starts only its backup proxy. */
export async function bootBackupProxy(site: Site, plan: Plan, backup: BackupSecrets): Promise<Machine> {
  const node = plan.databases.find(({ id }) => id === plan.database!.nodes[1]!.id)!;
  const machine = await site.boot("db-proxy", ["internal"]);
  machine.installScripts("galera");
  const files = [...renderDatabaseFiles(plan, node), ...renderDatabaseSecretFiles(plan.database!, "", { backup })];
  await installFiles(
    machine,
    files.filter(({ path }) => /^\/etc\/ha-cluster\/|restic-proxy/.test(path)),
  );
  await machine.output(`ip addr add ${node.internal}/26 dev eth0 && passwd -q --lock root &&
systemctl daemon-reload && systemctl start ha-cluster-restic-proxy.socket`);
  return machine;
}
