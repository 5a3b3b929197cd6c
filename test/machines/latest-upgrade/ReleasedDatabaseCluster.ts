import type { Scripts } from "../../../core/push/render/scripts.ts";
import { readScripts } from "../harness/bundles.ts";
import { assertDone } from "../harness/databases.ts";
import { evaluateInLatestRelease, runScriptInstaller } from "../harness/latestRelease.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import type { ShellResult } from "../harness/shell.ts";

/** Records what the test harness of 0.3.0 would push to each server. */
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
    const settings = [this.engine, this.keys, this.otherKeys];
    this.release = (await evaluateInLatestRelease(RECORD_BUNDLES, settings)) as Release;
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

  private installScripts(index: number, scripts: Scripts): Promise<void> {
    return runScriptInstaller(this.servers[index]!, this.role(index), scripts);
  }
}
