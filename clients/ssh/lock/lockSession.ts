import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { quoteForShell } from "../../../core/base/shell.ts";
import type { RecordedSshConnection } from "../../../core/state/inventory.ts";
import { PACKAGE_ROOT } from "../../project.ts";
import { limitTime, type SshPool } from "../sshPool.ts";

/** The operation that holds a cluster's lock. No field contains a space. */
export interface LockHolder {
  id: string;
  /** In RFC 3339 format. */
  since: string;
  who: string;
  /** `up`, or a subcommand of ha-cluster. */
  command: string;
}

/** Parses the last four words of a line that operation-lock.pl wrote. */
export function parseLockHolder(line = ""): LockHolder | undefined {
  const [id, since, who, command] = line.trim().split(" ").slice(-4);
  return id && since && who && command ? { id, since, who, command } : undefined;
}

export function describeLockHolder({ since, who, command }: Omit<LockHolder, "id">): string {
  const program = command === "up" ? "pulumi" : "ha-cluster";
  return `the \`${program} ${command}\` that ${who} started at ${since.replace("T", " ").replace("Z", " UTC")}`;
}

export const LOCK_SCRIPT = readFileSync(join(PACKAGE_ROOT, "core/push/on-demand/operation-lock.pl"), "utf8");

const HEARTBEAT_MS = 2000;
/** Leaves time to reconnect before the server lets the lock expire, after 30 s. */
const MAX_UNANSWERED_HEARTBEATS = 8;
const LOCK_TIMEOUT_SECONDS = 45;

/** The operation lock on one server. operation-lock.pl describes the messages. */
export interface LockSession {
  /** The lines that the server has sent, by their first word. */
  report: ReadonlyMap<string, string>;
  send: (line: string) => void;
  release: () => void;
  closed: Promise<void>;
}

/**
 * Takes the lock on one server, or returns the operation that holds it.
 *
 * @throws if the server is unreachable
 */
export async function openLockSession(
  pool: SshPool,
  connection: RecordedSshConnection,
  { id, since, who, command }: LockHolder,
): Promise<LockSession | LockHolder> {
  const args = [id, since, who, command].map(quoteForShell).join(" ");
  const { channel, disconnect } = await pool.start(connection, `perl - hold ${args}`);
  const report = new Map<string, string>();
  const send = (line: string): void => void channel.write(`${line}\n`);
  let [unanswered, errors] = [0, ""];
  channel.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  const lines = createInterface({ input: channel }).on("error", () => undefined);
  const closed = new Promise<void>((resolve) => lines.on("close", resolve));
  const held = new Promise<void>((resolve) => {
    lines.on("line", (line) => {
      const [word = "", ...rest] = line.split(" ");
      report.set(word, rest.join(" "));
      unanswered = 0;
      if (word === "held") resolve();
    });
  });
  channel.write(LOCK_SCRIPT);
  await limitTime(Promise.race([held, closed]), LOCK_TIMEOUT_SECONDS).catch(disconnect);
  const other = parseLockHolder(report.get("locked"));
  if (other) return other;
  if (!report.has("held")) throw new Error(errors.trim() || "the connection was lost");

  const heartbeat = setInterval(() => {
    send("");
    if (unanswered++ < MAX_UNANSWERED_HEARTBEATS) return;
    disconnect();
    lines.close();
  }, HEARTBEAT_MS).unref();
  return { report, send, release: () => void channel.end(), closed: closed.then(() => clearInterval(heartbeat)) };
}
