import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { formatIsoSecond } from "../../../core/base/format.ts";
import { toShellWord } from "../../../core/diff/author.ts";
import { getOperatorName } from "../../git.ts";
import { keepProcessAlive, limitTime, SshPool, type SshServer } from "../sshPool.ts";
import {
  describeLockHolder,
  type LockHolder,
  type LockSession,
  openLockSession,
  parseLockHolder,
} from "./lockSession.ts";
import type { RecordedSshConnection } from "../../../core/state/inventory.ts";

const RETRY_MS = 2000;
const MAX_WAIT_MS = 120_000;
/** For this long after an interrupted `patch`, a server that does not answer is assumed to be rebooting. */
const REBOOT_SECONDS = 600;

export class ClusterLockedError extends Error {}

export interface LockServer extends SshServer {
  /** How to reach the server once this operation has changed its address or keys. */
  plannedConnection?: RecordedSshConnection;
  /** Saves a login: the server is only locked if an earlier operation may have left work on it. */
  isOptional?: boolean;
}

export interface OperationLockOptions {
  stack: string;
  command: string;
  /** Do not wait for deployments, or for work that an interrupted operation left running. */
  isUrgent?: boolean;
  warn: (text: string) => void;
  /** Must stop the operation. */
  onLost: (message: string) => void;
}

/**
 * Lets one operation at a time change a cluster. The lock is held on several servers, each through an SSH session, and
 * any one of them refuses a second operation. It therefore survives reboots, and ends with this process.
 */
export class OperationLock {
  private readonly pool: SshPool;
  private readonly holder: LockHolder;
  private readonly sessions = new Map<string, LockSession>();
  private readonly unreachable = new Map<string, string>();
  private startMessage?: string;
  private hasIgnoredWork = false;
  private isClosed = false;
  private readonly servers: readonly LockServer[];
  private readonly options: OperationLockOptions;

  constructor(servers: readonly LockServer[], options: OperationLockOptions) {
    this.servers = servers;
    this.options = options;
    this.pool = new SshPool(servers);
    this.holder = {
      id: randomBytes(6).toString("hex"),
      since: formatIsoSecond(),
      who: toShellWord(getOperatorName()),
      command: options.command,
    };
  }

  /**
   * Locks the reachable servers. Call {@link close} if this fails.
   *
   * @throws a {@link ClusterLockedError} if another operation is running
   */
  async acquire(): Promise<void> {
    await keepProcessAlive(this.lockWhenIdle());
    if (this.sessions.size > 0) void this.keepRelocking();
    else if (this.unreachable.size > 0 && !this.isClosed)
      this.options.warn(
        `Continuing without the operation lock, because no server is reachable (${[...this.unreachable][0]!.join(": ")}). Make sure that nobody else changes stack ${this.options.stack}.`,
      );
  }

  /** Records the operation in the servers' history. */
  start(details: string): void {
    this.startMessage = `start ${details.replaceAll(/\p{Cc}/gu, "?").slice(0, 200)}`;
    for (const { send } of this.sessions.values()) send(this.startMessage);
  }

  /**
   * Records the result and releases the lock. The messages are sent synchronously, so an exit handler can call this.
   *
   * @param isIdle whether all work that the operation started on servers has ended
   */
  async finish(result: "ok" | "failed" | "interrupted", isIdle: boolean, failedServers: string[] = []): Promise<void> {
    this.isClosed = true;
    const where = failedServers.length > 0 ? ` on=${failedServers.join()}` : "";
    for (const { send } of this.sessions.values())
      send(`end ${result}${isIdle && !this.hasIgnoredWork ? " idle" : ""}${where}`);
    await keepProcessAlive(this.releaseAll());
    this.close();
  }

  close(): void {
    this.isClosed = true;
    this.pool[Symbol.dispose]();
  }

  private async lockWhenIdle(): Promise<void> {
    const deadline = Date.now() + MAX_WAIT_MS;
    let previous: string | undefined;
    while (!this.isClosed) {
      await this.lockAll(this.servers.filter(({ isOptional }) => !isOptional));
      if (this.findUnfinishedOperation()) await this.lockAll(this.servers.filter(({ isOptional }) => isOptional));
      const work = this.describeRemainingWork();
      if (work === undefined) return;
      if (this.options.isUrgent) {
        this.hasIgnoredWork = true;
        this.options.warn(`Continuing although ${work}.`);
        return;
      }
      if (Date.now() > deadline) throw this.createRefusal(`is busy: ${work}`);
      if (work !== previous) this.options.warn(`Waiting up to two minutes, because ${work}.`);
      previous = work;
      // A deployment that has locked only some of its servers would otherwise wait for this operation in turn.
      await this.releaseAll();
      await sleep(RETRY_MS);
    }
  }

  private async lockAll(servers: readonly LockServer[]): Promise<void> {
    await Promise.all(
      servers.map(async ({ name, connection }) => {
        const other = await this.lockServer(name, connection);
        if (other) throw this.createRefusal(`is locked by ${describeLockHolder(other)}`);
      }),
    );
  }

  /** @returns the other operation, if one holds the lock */
  private async lockServer(name: string, connection: RecordedSshConnection): Promise<LockHolder | undefined> {
    const session = await openLockSession(this.pool, connection, this.holder).catch(
      (error: unknown) => void this.unreachable.set(name, (error as Error).message),
    );
    if (!session || "id" in session) return session;
    this.unreachable.delete(name);
    this.sessions.set(name, session);
    if (this.startMessage !== undefined) session.send(this.startMessage);
    void session.closed.then(() => {
      if (this.sessions.get(name) === session) this.sessions.delete(name);
      if (session.report.has("broken")) this.stopOperation("somebody ran `ha-cluster unlock`");
    });
    return undefined;
  }

  /** Locks servers again after a reboot or a lost connection. The pause between rounds lets the process exit. */
  private async keepRelocking(): Promise<void> {
    for (let round = 0; !this.isClosed; round++) {
      await sleep(RETRY_MS, undefined, { ref: false });
      const attempts = this.servers
        .filter(({ name, isOptional }) => !isOptional && !this.sessions.has(name) && !this.isClosed)
        .map(({ name, connection, plannedConnection = connection }) =>
          this.lockServer(name, round % 2 === 0 ? connection : plannedConnection),
        );
      const other = (await Promise.all(attempts)).find(Boolean);
      // As long as one server is still locked, the other operation is about to be refused.
      if (other && this.sessions.size === 0) this.stopOperation(`it now belongs to ${describeLockHolder(other)}`);
    }
  }

  private async releaseAll(): Promise<void> {
    const sessions = [...this.sessions.values()];
    this.sessions.clear();
    for (const { release } of sessions) release();
    await limitTime(Promise.all(sessions.map(({ closed }) => closed)), 2).catch(() => undefined);
  }

  private findUnfinishedOperation(): (LockHolder & { secondsAgo: number }) | undefined {
    const operations = [...this.sessions.values()].flatMap(({ report }) => {
      const line = report.get("unfinished") ?? "";
      const holder = parseLockHolder(line);
      return holder ? [{ ...holder, secondsAgo: parseInt(line) }] : [];
    });
    return operations.sort((a, b) => a.secondsAgo - b.secondsAgo)[0];
  }

  private describeRemainingWork(): string | undefined {
    const findServer = (word: string): string | undefined =>
      this.servers.find(({ name }) => this.sessions.get(name)?.report.has(word))?.name;
    const deploying = findServer("deploying");
    if (deploying) return `${deploying} is running ${this.sessions.get(deploying)!.report.get("deploying")!}`;
    const unfinished = this.findUnfinishedOperation();
    if (!unfinished) return undefined;
    const working = findServer("working");
    if (working) return `${working} is still working on ${describeLockHolder(unfinished)}`;
    if (unfinished.command !== "patch" || unfinished.secondsAgo > REBOOT_SECONDS) return undefined;
    const rebooting = findServer("rebooting") ?? [...this.unreachable.keys()][0];
    return rebooting && `${rebooting} may be rebooting after ${describeLockHolder(unfinished)}`;
  }

  private createRefusal(cause: string): ClusterLockedError {
    const { stack } = this.options;
    return new ClusterLockedError(
      `Stack ${stack} ${cause}. Nothing was changed.\nTry again when that has finished. If it hangs, run: ha-cluster unlock --stack ${stack}`,
    );
  }

  private stopOperation(cause: string): void {
    if (this.isClosed) return;
    this.close();
    const { stack, onLost } = this.options;
    onLost(
      `Stopping, because the lock on stack ${stack} was lost: ${cause}. Before you try again, run: ha-cluster history --stack ${stack}`,
    );
  }
}
