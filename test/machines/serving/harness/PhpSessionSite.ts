import { bundleFiles } from "../../../../core/push/render/bundle.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { renderAppSecrets, renderAppServerFiles } from "../../../../core/tiers/app/render/server.ts";
import { renderDatabaseTlsFiles } from "../../../../core/tiers/database/render/tls.ts";
import type { RawStack } from "../../../support/specs.ts";
import { allowSampleApp, bootApp } from "../../harness/apps.ts";
import { assertDone } from "../../harness/databases.ts";
import type { Machine } from "../../harness/machine.ts";
import { PostgresCluster } from "../../harness/postgresql.ts";
import { TestDatabaseCluster } from "../../harness/rendered-databases.ts";
import { Site } from "../../harness/site.ts";
import { writeFiles } from "./servingCluster.ts";

/** PHP servers with a database cluster. Requests come from the load balancer's machine, and go to a chosen server. */
export class PhpSessionSite {
  readonly site = Site.open();
  readonly apps: Machine[] = [];
  readonly database: TestDatabaseCluster;

  constructor(engine: string, databaseKeys: object = {}) {
    this.database =
      engine === "postgresql"
        ? new PostgresCluster(this.site, engine, databaseKeys)
        : new TestDatabaseCluster(this.site, engine, databaseKeys);
  }

  async boot(serverCount: number, groupKeys: RawStack = {}): Promise<void> {
    await this.database.bootstrap();
    await this.database.waitForWriter();
    this.database.otherKeys = { appServers: { app: { runtime: "php" } } };
    await Promise.all(
      this.database.plan.appServers.slice(0, serverCount).map(async (node, index) => {
        this.apps[index] = await bootApp(this.site, `app${index}`, node);
        await allowSampleApp(this.apps[index]);
        await this.push(index, groupKeys);
      }),
    );
  }

  async push(index: number, groupKeys: RawStack, group = "app"): Promise<void> {
    const { database } = this;
    database.otherKeys = {
      appServers: { app: { runtime: "php", ...groupKeys } },
    };
    const { plan } = database;
    const node = { ...plan.appServers[index]!, neighbours: [], serversNamed: group };
    const secrets = [
      ...renderAppSecrets(plan, node, { database: database.password, storePassword: () => "" }),
      ...renderDatabaseTlsFiles(plan, "app-server", database.derived),
    ];
    assertDone(await this.apps[index]!.push("app-server", "secrets", bundleFiles(secrets)));
    const files = renderAppServerFiles(plan, node, readNodeFiles().samples);
    assertDone(await this.apps[index]!.push("app-server", "files", bundleFiles(files)));
  }

  async release(name: string, files: Record<string, string>): Promise<void> {
    await Promise.all(
      this.apps.map(async (app) => {
        await writeFiles(app, `/srv/app/releases/${name}`, files);
        await app.output(`/opt/ha-cluster/switch-release.sh ${name}`);
      }),
    );
  }

  getUrl(index: number, path: string): string {
    const { internal, port } = this.database.plan.appServers[index]!;
    return `http://${internal}:${port}${path}`;
  }
}
