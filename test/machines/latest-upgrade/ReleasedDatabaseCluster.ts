import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { computeScriptsVersion, renderScriptInstaller, type Scripts } from "../../../core/push/render/scripts.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { readScripts } from "../harness/bundles.ts";
import { assertDone } from "../harness/databases.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import type { ShellResult } from "../harness/shell.ts";

const RELEASE_0_3_0 = "4de125c0";

/** Records what that release's own test harness would push to each server. */
const RECORD_BUNDLES = `
const { TestDatabaseCluster } = require("./test/machines/harness/rendered-databases.ts");
const { readScripts } = require("./test/machines/harness/bundles.ts");
const cluster = new TestDatabaseCluster(undefined, ...JSON.parse(process.argv[1]));
cluster.servers.push(...Array(3).fill({ push: (role, bundle, text) => text }));
JSON.stringify({
  scripts: readScripts("database", cluster.engine),
  bundles: [0, 1, 2].map((at) => ({ secrets: cluster.pushSecrets(at), files: cluster.push(at) })),
})`;

interface Release {
  scripts: Scripts;
  bundles: Record<"secrets" | "files", string>[];
}

/** A cluster that starts with the scripts and files of 0.3.0. */
export class ReleasedDatabaseCluster extends TestDatabaseCluster {
  private release: Release | undefined;

  override async bootstrap(): Promise<this> {
    const folder = temporaryFolder();
    try {
      await execOrThrow("sh", ["-c", 'git archive "$0" | tar -x -C "$1"', RELEASE_0_3_0, folder.path], { cwd: ROOT });
      await execOrThrow("npm", ["ci", "--omit=dev", "--ignore-scripts", "--prefer-offline"], { cwd: folder.path });
      const settings = JSON.stringify([this.engine, this.keys, this.otherKeys]);
      const args = ["--require", "tsx/cjs", "-p", RECORD_BUNDLES, settings];
      this.release = JSON.parse(await execOrThrow(process.execPath, args, { cwd: folder.path })) as Release;
    } finally {
      folder.remove();
    }
    await super.bootstrap();
    this.release = undefined;
    return this;
  }

  role(index: number): "database" | "witness" {
    return this.nodes[index]!.role as "database" | "witness";
  }

  /** Installs the current release on a server, as `pulumi up` does. */
  async upgrade(index: number): Promise<void> {
    await this.installScripts(index, readScripts("database", this.engine));
    assertDone(await this.pushSecrets(index));
    assertDone(await this.push(index));
  }

  override push(index: number): Promise<ShellResult> {
    if (!this.release) return super.push(index);
    return this.servers[index]!.push(this.role(index), "files", this.release.bundles[index]!.files);
  }

  override async pushSecrets(index: number): Promise<ShellResult> {
    if (!this.release) return super.pushSecrets(index);
    await this.installScripts(index, this.release.scripts);
    return this.servers[index]!.push(this.role(index), "secrets", this.release.bundles[index]!.secrets);
  }

  private async installScripts(index: number, scripts: Scripts): Promise<void> {
    const installer = renderScriptInstaller(scripts, "/opt/ha-cluster", "/var/lib/ha-cluster");
    const command = `sh -s ${this.role(index)} ${computeScriptsVersion(scripts)}`;
    assertDone(await this.servers[index]!.run(command, installer, undefined, 120));
  }
}
