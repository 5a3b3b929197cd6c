import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { type BackupSnapshot, listBackups } from "../../../commands/backup/list.ts";
import {
  scopeNodesToDatabase,
  type BackupNode,
  type BackupNodes,
  queryBackupNodes,
} from "../../../commands/backup/nodes.ts";
import { restoreFromBackup } from "../../../commands/restore/restore.ts";
import { until } from "../../../clients/process/poll.ts";
import { BACKUP_SETTINGS_FILE } from "../../../core/tiers/backup/backupFiles.ts";
import type { RawStack } from "../../support/specs.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import type { ShellResult } from "../harness/shell.ts";
import type { Site } from "../harness/site.ts";
import { type Dialect, DIALECTS } from "./dialects.ts";
import { BackupHostFixture, PASSWORD, REPOSITORY } from "./backupHost.ts";

const ALL_SERVERS = [0, 1, 2];

export const LOG_CHAIN_FILE = "/var/lib/ha-cluster/backup/chain";

/** The `backup` settings for tests of dumps, which turn off all other work. */
export const DUMPS_ONLY = { method: "dump", logDays: 0, testEveryDays: 0 };

const SCRIPT_FOLDERS = "core/scripts/push core/tiers/backup core/tiers/database";

/** The folders of each earlier release's backup scripts, by commit. The first release, 41a27bf, had no backups. */
export const EARLIER_RELEASES = {
  "1ccc81ab": "node/push tiers/backup tiers/database",
  "65dddb98": SCRIPT_FOLDERS,
  a8e81376: SCRIPT_FOLDERS,
  "4de125c0": SCRIPT_FOLDERS,
};

/** A database cluster together with its backup host. */
export class BackupSite extends BackupHostFixture {
  readonly cluster: TestDatabaseCluster;
  readonly dialect: Dialect;
  private readonly site: Site;
  private readonly otherKeys: RawStack;

  constructor(site: Site, engine: string, otherKeys: RawStack = {}) {
    super();
    this.site = site;
    this.otherKeys = otherKeys;
    this.cluster = new TestDatabaseCluster(site, engine, engine === "postgresql" ? { leaderTtl: 20 } : {}, otherKeys);
    this.dialect = DIALECTS[engine]!;
  }

  /** Boots the backup host and bootstraps the cluster. Backups are not enabled yet. */
  async build(): Promise<void> {
    await Promise.all([this.bootBackupHost(this.site), this.cluster.bootstrap()]);
    await this.waitUntilServing();
  }

  /** Bootstraps a cluster whose stack file already has `backup`, without letting its timers take a backup. */
  async bootstrapWithoutTimers(indexes = ALL_SERVERS): Promise<void> {
    const { cluster } = this;
    await Promise.all(indexes.map((index) => cluster.createServer(index)));
    await cluster.servers[0]!.output(`/opt/ha-cluster/${getDatabaseEngine(cluster).bootstrapScript}`);
    for (const index of indexes) {
      assertDone(await cluster.push(index));
      await this.stopTimers();
    }
  }

  /** The cluster's servers without the witness. */
  get databaseServers(): Machine[] {
    return this.cluster.servers.slice(0, this.cluster.plan.database!.nodes.length);
  }

  /** Like {@link configureDefaultBackup}, but starts from {@link DUMPS_ONLY}. */
  configureBackup(keys: object = {}, password = PASSWORD): Promise<void> {
    return this.configureDefaultBackup({ ...DUMPS_ONLY, ...keys }, password);
  }

  /** Writes `backup` into the stack file, with only a destination and `keys`; nothing is pushed. */
  async configureDefaultBackup(keys: object = {}, password = PASSWORD): Promise<void> {
    const backup = { ...(await this.backupSettings()), password, ...keys };
    this.cluster.backup = { password, privateKey: backup.privateKey };
    this.cluster.otherKeys = { ...this.otherKeys, backup };
  }

  /** Pushes secrets and then files, as `pulumi up` does. @returns the first failed result, or the combined output */
  async push(servers = ALL_SERVERS): Promise<ShellResult> {
    let stdout = "";
    for (const index of servers)
      for (const push of [() => this.cluster.pushSecrets(index), () => this.cluster.push(index)]) {
        const result = await push();
        if (result.code !== 0) return result;
        stdout += result.stdout;
      }
    await this.stopTimers();
    if (new RegExp(`new repository at .*:${REPOSITORY}$`, "m").test(stdout)) await this.useFastKey();
    return { code: 0, stdout, stderr: "", text: stdout };
  }

  /** Prevents the timers from starting a backup in the middle of a test. */
  async stopTimers(): Promise<void> {
    for (const server of this.cluster.servers) await server.run("systemctl stop 'ha-cluster-backup*'");
  }

  /** Queries the nodes as the CLI does. */
  queryNodes(): Promise<BackupNodes> {
    const files = [{ path: BACKUP_SETTINGS_FILE, mode: "0644", owner: "root:root", text: "", part: "config" as const }];
    return queryBackupNodes(
      { run: (name, script) => this.machine({ name }).run(script, "", undefined, 600) },
      this.databaseServers.map(({ name }) => ({ name, role: "database", files })),
    );
  }

  /** Like {@link queryNodes}, but retries, because on a busy machine a node may briefly leave its cluster. */
  nodes(): Promise<BackupNodes> {
    const hasWriterAndBackupNode = ({ reachable }: BackupNodes) =>
      ["writer", "taker"].every((part) => reachable.some(({ flags }) => flags.includes(part)));
    return until("a writer and a backup node", () => this.queryNodes(), hasWriterAndBackupNode, { seconds: 90 });
  }

  machine({ name }: Pick<BackupNode, "name">): Machine {
    return this.cluster.servers.find((each) => each.name === name)!;
  }

  async snapshots(): Promise<BackupSnapshot[]> {
    return listBackups(await this.nodes());
  }

  /** Restores a backup. @returns the restore's output */
  async restore(id: string, { skipTestRestore = true, discard = false, database = "app" } = {}): Promise<string> {
    const output: string[] = [];
    await restoreFromBackup(scopeNodesToDatabase(database, await this.nodes()), id, {
      skipTestRestore,
      discard,
      log: (text) => output.push(text),
      signal: new AbortController().signal,
    });
    return output.join("\n");
  }

  /** Runs the backup service on all servers at once, as their timers would. @returns the errors, or "" */
  async runScheduledBackups(servers = this.cluster.servers): Promise<string> {
    const start = "systemctl start ha-cluster-backup.service 2>/dev/null || cat /var/lib/ha-cluster/backup/failed";
    return (await Promise.all(servers.map((server) => server.output(start)))).join("");
  }

  async waitForRunningBackups(servers = this.databaseServers): Promise<void> {
    for (const server of servers) {
      const listJobs = () => server.output("systemctl list-jobs --no-legend ha-cluster-backup.service");
      await until("the backup to end", listJobs, (jobs) => jobs === "", { seconds: 180, intervalMs: 1000 });
    }
  }

  /** Makes the server's log chain, if it has one, look a day older. */
  async makeBaseBackupDue(server: Machine): Promise<void> {
    await server.output(`perl -i -lape '$F[2] -= 86400; $_ = "@F"' ${LOG_CHAIN_FILE}`);
  }

  /** Runs the backup.sh of an earlier release, by default with dumps, as it was then. */
  async runEarlierRelease(
    release: keyof typeof EARLIER_RELEASES,
    node: Pick<BackupNode, "name">,
    args: string,
    method = "dump",
  ): Promise<string> {
    const pack = `git archive ${release} ${EARLIER_RELEASES[release]} | base64`;
    // Before 0.3.0, the scripts sent no client certificate, which a new PostgreSQL cluster requires.
    const certificate = "/etc/patroni/ha-cluster-tls/node.pem";
    const script = `export PGSSLCERT=${certificate} PGSSLKEY=${certificate}
mkdir -p /opt/${release} && cd /opt/${release} && base64 -d | tar -x --transform 's|.*/||' --wildcards '*.sh' '*.pl' &&
sed 's/^METHOD=.*/METHOD=${method}/' ${BACKUP_SETTINGS_FILE} >settings &&
sed -i "s|=${BACKUP_SETTINGS_FILE}$|=$PWD/settings|" backup-repository.sh && chmod +x * && ./backup.sh ${args}`;
    return assertDone(await this.machine(node).run(script, await execOrThrow("sh", ["-c", pack], { cwd: ROOT })))
      .stdout;
  }

  /** Runs SQL as the application's user. @returns the client's output, including errors */
  query(statements: string, database = "app"): Promise<string> {
    return this.cluster.runAsClient(`${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`);
  }

  /** Like `query`, but as one of the stack file's `database.users`. */
  queryAs(user: string, database: string, statements: string, password = passwordOf(user)): Promise<string> {
    const credentials = `DATABASE_USER=${user} DATABASE_PASSWORD='${password}'`;
    return this.cluster.runAsClient(
      `${credentials}\n${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`,
    );
  }

  /** Writes additional databases and users into the stack file; nothing is pushed. */
  configureUsers(
    databases: string[],
    rights: Record<string, { reads?: string[]; writes?: string[]; password?: string }>,
  ): void {
    const users = Object.entries(rights).map(
      ([name, keys]) => [name, { password: passwordOf(name), ...keys }] as const,
    );
    this.cluster.keys = { ...this.cluster.keys, databases, users: Object.fromEntries(users) };
    this.cluster.userPasswords = Object.fromEntries(users.map(([name, { password }]) => [name, password]));
  }

  async waitUntilServing(): Promise<void> {
    await this.cluster.waitForWriter();
    await until(
      "the database to answer a query",
      () => this.query("SELECT 1"),
      (output) => output === "1",
      { seconds: 60 },
    );
  }

  /** Stores the given text in the repository as if it were a scheduled backup. @returns the snapshot ID */
  async createFakeBackup(dump: string, datasetId: string, time = ""): Promise<string> {
    const tags = `ha-cluster,engine=${this.cluster.engine},data=${datasetId},why=schedule`;
    const { text } = await this.restic(
      `backup --stdin --stdin-filename dump.sql --tag ${tags} ${time && `--time '${time}'`}`,
      dump,
    );
    return /snapshot (\w+) saved/.exec(text)![1]!;
  }
}

/** A password for the user that contains every allowed special character. */
export const passwordOf = (user: string): string => `-${user}+/=.,:@%^*~!?#Hidden9`;

export const parseBackupId = (output: string): string => /backup (\w{8}): taken/.exec(output)![1]!;

/** Formats a past time for restic's `--time` option. */
export function daysAgo(days: number): string {
  return new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 19).replace("T", " ");
}
