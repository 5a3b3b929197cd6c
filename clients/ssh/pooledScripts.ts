import { errorMessage } from "../../core/base/format.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import type { ExecResult } from "../process/exec.ts";
import { SSH_FAILURE_EXIT_CODE, type SshScriptOptions } from "./sshClient.ts";
import { keepProcessAlive, SshPool, type SshServer } from "./sshPool.ts";
import { readSshTimeout } from "./sshTimeout.ts";

/**
 * Runs short scripts like an `SshClient`, but over an {@link SshPool}. For one script on every server, that saves three
 * processes per server, and the logins with which they race for the jump host.
 */
export class PooledScripts {
  private readonly servers: readonly SshServer[];
  private readonly pool: SshPool;

  constructor(servers: readonly SshServer[]) {
    this.servers = servers;
    // The connection ends after three unanswered keepalives.
    this.pool = new SshPool(servers, (readSshTimeout() * 1000) / 2);
  }

  /** Runs a script as root. A failed login has the exit code of `ssh`, and any other failure 1. */
  async run(name: string, script: string, { input, seconds = 60 }: SshScriptOptions = {}): Promise<ExecResult> {
    let code = SSH_FAILURE_EXIT_CODE;
    try {
      const connection = this.findConnection(name);
      if (!connection) throw new Error("it has not been deployed yet");
      await keepProcessAlive(this.logIn(connection));
      code = 1;
      const command = `sh -c ${quoteForShell(script)}`;
      const stdout = await keepProcessAlive(this.pool.run(connection, command, input as string | undefined, seconds));
      return { code: 0, stdout, stderr: "" };
    } catch (error) {
      return { code, stdout: "", stderr: errorMessage(error) };
    }
  }

  /** Returns the name of the server's usual jump host, if it has one and that is a server of the cluster. */
  getJumpHost(name: string): string | undefined {
    const host = this.findConnection(name)?.proxy?.host;
    return this.servers.find(({ connection }) => connection.host === host && !connection.proxy)?.name;
  }

  [Symbol.dispose](): void {
    this.pool[Symbol.dispose]();
  }

  /** The pool replaces only a jump host that is down, but one that is up may be cut off from the server. */
  private async logIn(connection: SshServer["connection"]): Promise<void> {
    const others = this.servers
      .filter(({ role, connection: each }) => role === "load-balancer" && !each.proxy)
      .filter(({ connection: each }) => connection.proxy && each.host !== connection.proxy.host);
    let login = this.pool.hasFirstBootKey(connection);
    for (const { connection: proxy } of others)
      login = login.catch(() => this.pool.hasFirstBootKey({ ...connection, proxy }));
    await login;
  }

  private findConnection(name: string): SshServer["connection"] | undefined {
    return this.servers.find((server) => server.name === name)?.connection;
  }
}
