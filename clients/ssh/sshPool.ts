import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Client, ClientChannel, ServerHostKeyAlgorithm } from "ssh2";
import { toOpenSshPrivateKey, sshFingerprint } from "../../core/secrets/openssh.ts";
import type { RecordedSshConnection } from "../../core/state/inventory.ts";
import { JumpHosts } from "./jumpHosts.ts";
import { readSshTimeout } from "./sshTimeout.ts";

export interface SshServer {
  name: string;
  role: string;
  connection: RecordedSshConnection;
}

const FIRST_BOOT_KEY_TYPES = ["ssh-ed25519", "ecdsa-sha2-nistp256"];

/** A new server may still present the temporary host key from its user data. */
export type PoolConnection = RecordedSshConnection & { firstBootFingerprint?: string; proxy?: PoolConnection };

export class HostKeyMismatchError extends Error {
  readonly fingerprint: string;

  constructor(host: string, fingerprint: string) {
    super(`${host}: host key mismatch, the server presented ${fingerprint}`);
    this.fingerprint = fingerprint;
  }
}

/**
 * SSH connections inside this process, for the Pulumi program and the operation lock. Unlike those of an `SshClient`,
 * they put no key on disk, end when the process is killed, and do not keep it alive, so wait for them with
 * {@link keepProcessAlive}.
 */
export class SshPool {
  private readonly clients = new Map<string, Promise<Client>>();
  private readonly sockets = new Set<Duplex>();
  private readonly clientsAtFirstBoot = new WeakSet<Client>();
  private readonly timeoutSeconds = readSshTimeout();
  private isClosed = false;
  private readonly servers: readonly SshServer[];
  private readonly standIns: Map<string, PoolConnection>;
  private readonly jumpHosts: JumpHosts;
  private readonly keepaliveInterval: number;

  /**
   * @param servers their load balancers stand in for a jump host that is down
   * @param keepaliveInterval in milliseconds. If set, the connections keep the process alive until the pool is disposed of.
   */
  constructor(servers: readonly SshServer[], keepaliveInterval = 0) {
    this.servers = servers;
    const standIns = servers.filter(({ role, connection }) => role === "load-balancer" && !connection.proxy);
    this.standIns = new Map(standIns.map(({ connection }) => [connection.host, connection]));
    this.jumpHosts = new JumpHosts([...this.standIns.keys()]);
    this.keepaliveInterval = keepaliveInterval;
  }

  /** Logs in, and returns whether the server presented its first-boot host key. */
  async hasFirstBootKey(connection: PoolConnection): Promise<boolean> {
    return this.clientsAtFirstBoot.has(await this.getClient(connection));
  }

  /** Starts a command as root. `disconnect` drops a connection that has stopped responding. */
  async start(
    connection: RecordedSshConnection,
    command: string,
  ): Promise<{ channel: ClientChannel; disconnect: () => void }> {
    const client = await this.getClient(connection);
    const disconnect = (): void => void client.emit("error", new Error("no response"));
    const sudo = connection.user === "root" ? "" : "sudo -n ";
    const opened = promisify<string, ClientChannel>(client.exec.bind(client))(sudo + command);
    try {
      const channel = await limitTime(opened, 3 * this.timeoutSeconds);
      // A lost connection is reported when the channel closes.
      channel.on("error", () => undefined);
      return { channel, disconnect };
    } catch (error) {
      disconnect();
      throw error;
    }
  }

  /** Runs a command as root, and returns its output. Throws with its error output if it fails. */
  async run(
    connection: RecordedSshConnection,
    command: string,
    input = "",
    seconds = 6 * this.timeoutSeconds,
  ): Promise<string> {
    const { channel } = await this.start(connection, command);
    let output = "";
    channel.setEncoding("utf8").on("data", (chunk: string) => (output += chunk));
    channel.end(input);
    const closed = new Promise((resolve) => channel.on("close", resolve));
    const [code, stderr] = await limitTime(Promise.all([closed, text(channel.stderr)]), seconds);
    if (code !== 0) throw new Error(stderr.trim() || "the connection was closed");
    return output;
  }

  /** Runs a short command as root on several servers. Returns the output of each, and a message for each failure. */
  async runOnAll(
    command: string,
    input = "",
    servers = this.servers,
  ): Promise<{ outputs: Map<string, string>; errors: string[] }> {
    const outputs = new Map<string, string>();
    const errors: string[] = [];
    const runs = servers.map(({ name, connection }) =>
      this.run(connection, command, input).then(
        (output) => outputs.set(name, output),
        (error: unknown) => errors.push(`${name}: ${(error as Error).message}`),
      ),
    );
    await keepProcessAlive(Promise.all(runs));
    return { outputs, errors: errors.sort() };
  }

  [Symbol.dispose](): void {
    this.isClosed = true;
    for (const socket of this.sockets) socket.destroy();
  }

  private getClient(connection: PoolConnection): Promise<Client> {
    const key = `${connection.user}@${connection.host}:${connection.port ?? 22}`;
    const known = this.clients.get(key);
    if (known) return known;
    const client = this.logIn(connection);
    const forget = (): void => {
      if (this.clients.get(key) === client) this.clients.delete(key);
    };
    void client.then((ready) => ready.on("close", forget).on("error", forget), forget);
    void Promise.allSettled([client]).then(([{ status }]) =>
      this.jumpHosts.record(connection.host, status === "fulfilled"),
    );
    this.clients.set(key, client);
    return client;
  }

  private async logIn(connection: PoolConnection): Promise<Client> {
    const sock = await this.openSocket(connection);
    const client = new (await import("ssh2")).Client().on("error", () => sock.destroy());
    const [type, key = ""] = connection.hostKey.trim().split(/\s+/);
    const serverHostKey = type === "ssh-rsa" ? ["rsa-sha2-512", "rsa-sha2-256", type] : [type];
    if (connection.firstBootFingerprint !== undefined)
      serverHostKey.push(...FIRST_BOOT_KEY_TYPES.filter((each) => each !== type));
    const verifyHostKey = (presented: Buffer): boolean => {
      const fingerprint = sshFingerprint(presented);
      if (fingerprint === connection.firstBootFingerprint) this.clientsAtFirstBoot.add(client);
      if (this.clientsAtFirstBoot.has(client) || presented.equals(Buffer.from(key, "base64"))) return true;
      client.emit("error", new HostKeyMismatchError(connection.host, fingerprint));
      return false;
    };
    try {
      client.connect({
        sock,
        username: connection.user,
        privateKey: convertPrivateKey(connection.privateKey),
        algorithms: { serverHostKey: serverHostKey as ServerHostKeyAlgorithm[] },
        hostVerifier: verifyHostKey,
        keepaliveInterval: this.keepaliveInterval,
        // The library's timer would keep the process alive.
        readyTimeout: 0,
      });
      await limitTime(once(client, "ready"), 3 * this.timeoutSeconds);
      return client;
    } catch (error) {
      sock.destroy();
      throw error;
    }
  }

  private async openSocket({ host, port = 22, proxy }: RecordedSshConnection): Promise<Duplex> {
    if (this.isClosed) throw new Error("the connection was closed");
    if (proxy) {
      const jump = await this.getJumpClient(proxy);
      return limitTime(promisify(jump.forwardOut.bind(jump))("", 0, host, port), this.timeoutSeconds);
    }
    const socket = connect({ host, port, noDelay: true }).unref();
    this.sockets.add(socket.on("close", () => this.sockets.delete(socket)));
    await limitTime(once(socket, "connect"), this.timeoutSeconds).catch((error: unknown) => {
      socket.destroy();
      throw error;
    });
    return socket;
  }

  private async getJumpClient(usual: RecordedSshConnection): Promise<Client> {
    const errors: Error[] = [];
    const client = await this.jumpHosts.find(usual.host, (host) =>
      this.getClient(host === usual.host ? usual : this.standIns.get(host)!).catch(
        (error: unknown) => void errors.push(error as Error),
      ),
    );
    if (!client) throw new Error(`no jump host is reachable: ${errors[0]!.message}`);
    return client;
  }
}

/** ssh2 cannot read PKCS #8. */
function convertPrivateKey(original: string): string {
  const pem = toOpenSshPrivateKey(original);
  if (!pem.includes("BEGIN PRIVATE KEY")) return pem;
  const key = createPrivateKey(pem);
  return key.export({ format: "pem", type: key.asymmetricKeyType === "rsa" ? "pkcs1" : "sec1" });
}

/** Rejects if `work` takes too long. The timer does not keep the process alive. */
export function limitTime<T>(work: Promise<T>, seconds: number): Promise<T> {
  const timeout = sleep(seconds * 1000, undefined, { ref: false }).then(async () => {
    // If this process was busy, the response may be waiting to be read.
    await setImmediate();
    throw new Error(`no response within ${seconds} s`);
  });
  return Promise.race([work, timeout]);
}

export function keepProcessAlive<T>(work: Promise<T>): Promise<T> {
  const timer = setInterval(() => undefined, 60_000);
  return work.finally(() => clearInterval(timer));
}
