import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import {
  buildShowDatabaseWriterCommand,
  parseServerStatuses,
  SHOW_BACKENDS_COMMAND,
} from "../../../clients/ssh/balancers/haproxyStats.ts";
import { databaseBackendOf } from "../../../core/tiers/database/engines.ts";
import { isWriterBackend } from "../../../core/tiers/store/stores.ts";
import { snapshotServers } from "../../../test/cloud/harness/deployedResources.ts";
import { cluster, lab, openTestStack, STACK_NAME, stackFile } from "../../../test/cloud/harness/support.ts";
import { prepareBackups } from "../../../test/cloud/upgrades/testUpgradeFrom.ts";
import { getLabStackStateFolder } from "../../harness/lab/paths.ts";

/** While this file exists on an application server, its pages run the PHP code in it. Its health check doesn't. */
export const SICKNESS_FILE = "/srv/sickness.php";

const MOUNTED_DISKS = "/run/ha-cluster-lab/disks";

/** Each page that needs the database opens a new connection, with PDO's default settings. */
function renderPages(engine: string): Record<string, string> {
  const connect = `$db = new PDO("${engine === "galera" ? "mysql" : "pgsql"}:host=" . getenv("DATABASE_HOST") . ";dbname=" .
    getenv("DATABASE_NAME"), getenv("DATABASE_USER"), getenv("DATABASE_PASSWORD"));`;
  const page = (code: string): string =>
    `<?php if (file_exists("${SICKNESS_FILE}")) eval(file_get_contents("${SICKNESS_FILE}")); ${code} echo "ok";`;
  return {
    "index.php": "",
    "setup.php": page(`${connect} $db->exec("CREATE TABLE IF NOT EXISTS visits (id SERIAL PRIMARY KEY, n INT)");`),
    "write.php": page(`${connect} $db->exec("INSERT INTO visits (n) VALUES (1)");`),
    "read.php": page(`${connect} $db->query("SELECT 1");`),
    "plain.php": page(""),
    "slow.php": page("usleep(200000);"),
    "download.php": page('echo str_repeat("x", 50000);'),
  };
}

/** A PHP site on nine servers with default settings, in the lab's `test` project. */
export class SickSite {
  readonly engine: string;
  readonly stack: Stack;

  private constructor(engine: string, stack: Stack) {
    this.engine = engine;
    this.stack = stack;
  }

  /** Empties the project first. */
  static async build(engine: string, folder: string): Promise<SickSite> {
    const release = join(folder, "site");
    mkdirSync(release);
    for (const [name, text] of Object.entries(renderPages(engine))) writeFileSync(join(release, name), text);
    await lab.deleteResources();
    rmSync(getLabStackStateFolder(STACK_NAME), { recursive: true, force: true });
    const file = stackFile().set("database", { engine }).set("appServers.app", { runtime: "php", release });
    file.set("backup", await prepareBackups(await openTestStack(file, folder)));
    const stack = await openTestStack(file, folder);
    await stack.up();
    await lab.runInClientNamespace("curl", cluster.url("ipv4", "/setup.php"));
    return new SickSite(engine, stack);
  }

  async waitUntilHealthy(): Promise<void> {
    const listProblems = async (): Promise<string[]> => {
      const databases = cluster.databases.map((name) => lab.ssh(name, "/opt/ha-cluster/patch.sh database serves"));
      const backends = await lab.sshOrThrow(await this.findActiveBalancer(), SHOW_BACKENDS_COMMAND);
      return [
        ...(await Promise.all(databases)).filter(({ code }) => code !== 0).map(({ stderr }) => stderr),
        ...parseServerStatuses(backends)
          .filter(({ backend, status }) => !isWriterBackend(backend) && status !== "UP")
          .map(({ server, status }) => `${server} is ${status}`),
      ];
    };
    await until("the site to be healthy", listProblems, ({ length }) => length === 0, {
      seconds: 300,
      intervalMs: 2000,
    });
  }

  findActiveBalancer(): Promise<string> {
    return cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4"]));
  }

  async findWriter(): Promise<string> {
    const [balancer, backend] = [await this.findActiveBalancer(), databaseBackendOf(this)];
    const up = parseServerStatuses(await lab.sshOrThrow(balancer, SHOW_BACKENDS_COMMAND))
      .filter((each) => each.backend === backend && each.status.startsWith("UP"))
      .map(({ server }) => server);
    const recorded = (await lab.sshOrThrow(balancer, buildShowDatabaseWriterCommand(backend))).trim();
    return up.includes(recorded) ? recorded : up[0]!;
  }

  async findStandby(): Promise<string> {
    const writer = await this.findWriter();
    return cluster.databases.find((name) => name !== writer)!;
  }

  /** Blocks every write to a server's disk. Returns the function that resumes them. */
  async hangDisk(server: string): Promise<() => Promise<unknown>> {
    const disk = join(MOUNTED_DISKS, (await snapshotServers()).get(server)!.split(" ")[0]!);
    // Given any other folder, fsfreeze would freeze the host's file system.
    await execOrThrow("mountpoint", ["-q", disk]);
    await execOrThrow("fsfreeze", ["--freeze", disk]);
    return () => execOrThrow("fsfreeze", ["--unfreeze", disk]);
  }
}
