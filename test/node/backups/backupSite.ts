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

/** Databases, and a host that keeps their backups. */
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

  /** Without backups yet. */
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

  /** Secrets and files, as the program brings them. @returns the first that fails, else all that was said */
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

  /** The clock would have them take backups in the midst of a test. */
  async stopTimers(): Promise<void> {
    for (const server of this.cluster.servers) await server.run("systemctl stop 'ha-cluster-backup.*'");
  }

  /** As the verbs find them; on a busy machine a node may be out of its cluster for a moment. */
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
    return until("a writer and a taker", find, hasBoth, { seconds: 90 });
  }

  machine({ name }: Pick<BackupNode, "name">): Machine {
    return this.cluster.servers.find((each) => each.name === name)!;
  }

  async snapshots(): Promise<BackupSnapshot[]> {
    return listBackups(await this.nodes());
  }

  /** @returns what it has said */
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

  /** What the timers do, all at once. @returns why those failed that did */
  async tick(servers = this.cluster.servers): Promise<string> {
    const start = "systemctl start ha-cluster-backup.service 2>/dev/null || cat /var/lib/ha-cluster/backup/failed";
    return (await Promise.all(servers.map((server) => server.output(start)))).join("");
  }

  /** As an application; its words, also of an error. */
  ask(statements: string, database = "app"): Promise<string> {
    return this.cluster.client(`${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`);
  }

  /** The same as a user of the stack file. */
  askAs(user: string, database: string, statements: string, password = passwordOf(user)): Promise<string> {
    const who = `DATABASE_USER=${user} DATABASE_PASSWORD='${password}'`;
    return this.cluster.client(`${who}\n${this.dialect.client(database)} 2>&1 <<'SQL' || :\n${statements}\nSQL`);
  }

  /** Writes them into the stack file; nothing is pushed. */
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
      "the database",
      () => this.ask("SELECT 1"),
      (said) => said === "1",
      { seconds: 60 },
    );
  }

  /** A backup that nobody took. @returns its id */
  async forge(dump: string, data: string, time = ""): Promise<string> {
    const tags = `ha-cluster,engine=${this.cluster.engine},data=${data},why=schedule`;
    const { text } = await this.restic(
      `backup --stdin --stdin-filename dump.sql --tag ${tags} ${time && `--time '${time}'`}`,
      dump,
    );
    return /snapshot (\w+) saved/.exec(text)![1]!;
  }
}

/** With every kind of character that one may have. */
export const passwordOf = (user: string): string => `-${user}+/=.,:@%^*~!?#Hidden9`;

export const idIn = (said: string): string => /backup (\w{8}): taken/.exec(said)![1]!;

/** For restic's `--time`. */
export function daysAgo(days: number): string {
  return new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 19).replace("T", " ");
}
