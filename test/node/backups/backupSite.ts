import { type BackupSnapshot, listBackups } from "../../../operations/backup/list";
import { scopeToDatabase, type BackupNode, type BackupNodes, queryBackupNodes } from "../../../operations/backup/nodes";
import { restoreFromBackup } from "../../../operations/backup/restore";
import { until } from "../../../clients/poll";
import { BACKUP_SETTINGS_FILE } from "../../../core/tiers/backup/files";
import type { Machine } from "../harness/machine";
import { RenderedDatabases } from "../harness/rendered-databases";
import type { Result } from "../harness/shell";
import type { Site } from "../harness/site";
import { type Dialect, DIALECTS } from "./dialects";
import { Kept, PASSWORD } from "./backupHost";

const ALL = [0, 1, 2];

/** A database cluster together with its backup host. */
export class World extends Kept {
  readonly cluster: RenderedDatabases;
  readonly dialect: Dialect;

  constructor(
    private readonly site: Site,
    engine: string,
  ) {
    super();
    this.cluster = new RenderedDatabases(site, engine, engine === "postgresql" ? { leaderTtl: 20 } : {});
    this.dialect = DIALECTS[engine]!;
  }

  /** Boots the backup host and bootstraps the cluster. Backups are not enabled yet. */
  async build(): Promise<void> {
    await Promise.all([this.bootKeeper(this.site), this.cluster.found()]);
    await this.serves();
  }

  /** Writes `backup` into the stack file; nothing is pushed. */
  async wants(keys: object = {}, password = PASSWORD): Promise<void> {
    const backup = { ...(await this.keys()), password, ...keys };
    this.cluster.backup = { password, privateKey: backup.privateKey };
    this.cluster.rest = { backup };
  }

  /** Pushes secrets and then files, as `pulumi up` does. @returns the first failed result, or the combined output */
  async push(servers = ALL): Promise<Result> {
    let stdout = "";
    for (const at of servers)
      for (const push of [() => this.cluster.pushSecrets(at), () => this.cluster.push(at)]) {
        const result = await push();
        if (result.code !== 0) return result;
        stdout += result.stdout;
      }
    await this.stopTimers();
    return { code: 0, stdout, stderr: "", text: stdout };
  }

  /** Prevents the timers from starting a backup in the middle of a test. */
  async stopTimers(): Promise<void> {
    for (const server of this.cluster.servers) await server.run("systemctl stop 'ha-cluster-backup.*'");
  }

  /** Queries the nodes as the CLI does. Retries, because on a busy machine a node may briefly leave its cluster. */
  nodes(): Promise<BackupNodes> {
    const { servers } = this.cluster;
    const files = [{ path: BACKUP_SETTINGS_FILE, mode: "0644", owner: "root:root", text: "", part: "config" as const }];
    const find = () =>
      queryBackupNodes(
        { run: (name, script) => this.machine({ name }).run(script) },
        servers.map(({ name }) => ({ name, role: "database", files })),
      );
    const hasBoth = ({ answered }: BackupNodes) =>
      ["writer", "taker"].every((part) => answered.some(({ is }) => is.includes(part)));
    return until("a writer and a backup node", find, hasBoth, { seconds: 90 });
  }

  machine({ name }: Pick<BackupNode, "name">): Machine {
    return this.cluster.servers.find((each) => each.name === name)!;
  }

  async snapshots(): Promise<BackupSnapshot[]> {
    return listBackups(await this.nodes());
  }

  /** Restores a backup. @returns the restore's output */
  async restore(id: string, { untried = true, discard = false, database = "app" } = {}): Promise<string> {
    const said: string[] = [];
    await restoreFromBackup(scopeToDatabase(database, await this.nodes()), id, {
      untried,
      discard,
      say: (text) => said.push(text),
      signal: new AbortController().signal,
    });
    return said.join("\n");
  }

  /** Runs the backup service on all servers at once, as their timers would. @returns the errors, or "" */
  async tick(servers = this.cluster.servers): Promise<string> {
    const start = "systemctl start ha-cluster-backup.service 2>/dev/null || cat /var/lib/ha-cluster/backup/failed";
    return (await Promise.all(servers.map((server) => server.output(start)))).join("");
  }

  /** Runs SQL as the application's user. @returns the client's output, including errors */
  ask(statements: string, database = "app"): Promise<string> {
    return this.cluster.client(`${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`);
  }

  /** Like `query`, but as one of the stack file's `database.users`. */
  askAs(user: string, database: string, statements: string, password = passwordOf(user)): Promise<string> {
    const who = `DATABASE_USER=${user} DATABASE_PASSWORD='${password}'`;
    return this.cluster.client(`${who}\n${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`);
  }

  /** Writes additional databases and users into the stack file; nothing is pushed. */
  has(databases: string[], rights: Record<string, { reads?: string[]; writes?: string[]; password?: string }>): void {
    const users = Object.entries(rights).map(
      ([name, keys]) => [name, { password: passwordOf(name), ...keys }] as const,
    );
    this.cluster.keys = { ...this.cluster.keys, databases, users: Object.fromEntries(users) };
    this.cluster.userPasswords = Object.fromEntries(users.map(([name, { password }]) => [name, password]));
  }

  async serves(): Promise<void> {
    await this.cluster.writer();
    await until(
      "the database to answer a query",
      () => this.ask("SELECT 1"),
      (said) => said === "1",
      { seconds: 60 },
    );
  }

  /** Stores the given text in the repository as if it were a scheduled backup. @returns the snapshot ID */
  async forge(dump: string, data: string, time = ""): Promise<string> {
    const tags = `ha-cluster,engine=${this.cluster.engine},data=${data},why=schedule`;
    const { text } = await this.restic(
      `backup --stdin --stdin-filename dump.sql --tag ${tags} ${time && `--time '${time}'`}`,
      dump,
    );
    return /snapshot (\w+) saved/.exec(text)![1]!;
  }
}

/** A password for the user that contains every allowed special character. */
export const passwordOf = (user: string): string => `-${user}+/=.,:@%^*~!?#Hidden9`;

export const idIn = (said: string): string => /backup (\w{8}): taken/.exec(said)![1]!;

/** Formats a past time for restic's `--time` option. */
export function daysAgo(days: number): string {
  return new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 19).replace("T", " ");
}
