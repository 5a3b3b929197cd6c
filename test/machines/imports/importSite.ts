import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../clients/process/poll.ts";
import type { SshScriptOptions } from "../../../clients/ssh/sshClient.ts";
import { listInternalServers } from "../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import {
  findImportTarget,
  importDump,
  type ImportOptions,
  type ImportTarget,
} from "../../../commands/import/importDump.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { SAMPLES } from "../../support/samples.ts";
import { PASSWORD } from "../backups/backupHost.ts";
import { BackupSite, DUMPS_ONLY, parseBackupId } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage, POSTGRESQL_VERSION } from "../harness/image.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import type { Site } from "../harness/site.ts";

/** A database cluster to import dumps into. */
export class ImportSite extends BackupSite {
  /** Starts only the first database server, for tests that are not about replication. */
  async buildSingleServer(site: Site): Promise<void> {
    // It bootstraps only if its peers refuse connections, as new servers do.
    for (const index of [1, 2]) {
      const peer = site.addNamespace(`peer${index}`, ["internal"]);
      runSyncOrThrow("ip", "-n", peer, "addr", "add", `${this.cluster.address(index)}/26`, "dev", "eth0");
    }
    await this.cluster.bootstrap([0]);
    await until(
      "the database to answer",
      () => this.query("SELECT 1"),
      (output) => output === "1",
      { seconds: 60 },
    );
  }

  /** Deploys backups to a folder on the single server, and takes one. @returns its ID and output */
  async deployAndBackUp(): Promise<{ id: string; output: string }> {
    const server = this.cluster.servers[0]!;
    await server.output("mount -t tmpfs repository /mnt");
    this.cluster.backup = { password: PASSWORD, privateKey: "" };
    this.cluster.otherKeys = { backup: { path: "/mnt", password: PASSWORD, ...DUMPS_ONLY } };
    assertDone(await this.push([0]));
    const output = await server.output("/opt/ha-cluster/backup.sh now");
    return { id: parseBackupId(output), output };
  }

  findTarget(database = "app"): Promise<ImportTarget> {
    const { plan, servers } = this.cluster;
    const files = renderServerFiles(plan, listInternalServers(plan)[0]!, SAMPLES).map((file) => ({
      ...file,
      owner: "root:root",
      part: "config" as const,
    }));
    const run = (name: string, script: string, options?: SshScriptOptions) =>
      this.machine({ name }).run(script, options?.input, options?.echo, 900);
    const machines = servers.map(({ name }) => ({ name, role: "database" as const, files }));
    return findImportTarget({ run }, machines, database);
  }

  /** @returns what the import printed */
  async import(contents: Buffer | string, options: Partial<ImportOptions> = {}, database = "app"): Promise<string> {
    const target = await this.findTarget(database);
    const folder = temporaryFolder();
    const file = join(folder.path, "dump");
    writeFileSync(file, contents);
    // An archive needs a pg_restore as new as its pg_dump, which the host may lack.
    const pgRestore = `exec chroot ${findImage()} /usr/lib/postgresql/${POSTGRESQL_VERSION}/bin/pg_restore "$@"`;
    writeFileSync(join(folder.path, "pg_restore"), `#!/bin/sh\n${pgRestore}\n`, { mode: 0o755 });
    process.env["PATH"] = `${folder.path}:${process.env["PATH"]}`;
    const printed: string[] = [];
    await importDump(file, target, {
      replace: true,
      skipEndCheck: false,
      print: (line) => printed.push(line),
      confirm: () => Promise.resolve(true),
      signal: new AbortController().signal,
      ...options,
    }).finally(folder.remove);
    return printed.join("\n");
  }
}
