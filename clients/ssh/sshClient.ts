import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Duplex, pipeline, type Readable } from "node:stream";
import { quoteForShell } from "../../core/base/shell.ts";
import { exec, type ExecOptions, type ExecResult, requireSuccess } from "../process/exec.ts";
import { interruptSignal } from "../process/interruption.ts";
import { createPrivateFolder, ensureSocketFolder } from "../process/privateFolder.ts";
import type { SshAccess } from "../pulumi/sshAccess.ts";
import { JumpHosts } from "./jumpHosts.ts";
import { readSshTimeout } from "./sshTimeout.ts";

/** The exit code with which ssh reports its own failure, as opposed to a failure of the remote command. */
export const SSH_FAILURE_EXIT_CODE = 255;

/**
 * Turns off sntrup761, which takes 0.2 s of CPU time per connection in OpenSSH 9.2. From version 9.9, ssh uses the much
 * faster post-quantum ML-KEM instead.
 */
export const SSH_KEX_DIRECTIVE = "KexAlgorithms -sntrup*";

/** The options for an operation's first command on a server, which finds a working jump host. */
export const FIRST_COMMAND: SshScriptOptions = { seconds: 120, triesAllJumpHosts: true };

/** The options for a command that may take any time. SSH keepalives still detect a lost connection. */
export const LONG_COMMAND: SshScriptOptions = { seconds: 24 * 3600 };

/** The length of an SSH control socket's name: 40 characters for %C in ControlPath, and a temporary suffix of 17. */
const CONTROL_SOCKET_NAME_BYTES = 40 + 17;

export interface SshClientOptions {
  /** Keeps remote commands running after Ctrl-C, for callers that wait for them to finish. */
  ownSession?: boolean;
  /** More private keys to try. By default, sshd allows six attempts in total. */
  keys?: readonly string[];
  /** The ssh_config(5) lines that select the keys, besides those that the client was given. Default: no others. */
  identity?: readonly string[];
  /**
   * For a shell, a log stream or a deployment, which should outlast a short network problem. Its connections close soon
   * after their last use, because a remote command keeps running until then.
   */
  isPatient?: boolean;
}

export interface SshScriptOptions extends Pick<ExecOptions, "input" | "echo"> {
  /** The time limit. Default: 60. */
  seconds?: number;
  /**
   * If SSH fails, tries the other load balancers as the jump host. Later commands use the one that worked. The command
   * must be safe to repeat.
   */
  triesAllJumpHosts?: boolean;
}

/**
 * Runs commands on a cluster's servers with OpenSSH. Host keys are always verified, and internal servers are reached
 * through a load balancer. Commands share one connection per server until {@link close}.
 */
export class SshClient {
  // ssh doesn't quote its configuration file's path when it starts the connection to a jump host.
  private readonly folder = createPrivateFolder("ssh", /^[\w./-]+$/.test(tmpdir()) ? tmpdir() : "/tmp");
  private readonly socketFolder = ensureSocketFolder(this.folder, CONTROL_SOCKET_NAME_BYTES);
  private readonly configFile: string;
  /** The ssh arguments that last reached each server. */
  private readonly routes = new Map<string, string[]>();
  private readonly jumpHosts: JumpHosts;
  private readonly access: SshAccess;
  private readonly options: SshClientOptions;

  constructor(access: SshAccess, options: SshClientOptions = {}) {
    this.access = access;
    this.options = options;
    // A load balancer that is itself behind a jump host, or on another port, cannot stand in.
    const standIns = access.jumpHosts?.flatMap((name) => /^ssh (\S+)$/.exec(access.ssh[name] ?? "")?.[1] ?? []);
    this.jumpHosts = new JumpHosts(standIns ?? []);
    const { keys = [], identity = ["IdentityAgent none"], isPatient = false } = options;
    const seconds = readSshTimeout(isPatient ? 15 : undefined);
    const write = (name: string, lines: readonly string[]): string => {
      writeFileSync(join(this.folder, name), `${lines.join("\n")}\n`, { mode: 0o600 });
      return join(this.folder, name);
    };
    // CI systems often drop a secret's final newline or add carriage returns, and ssh accepts neither.
    const keyFiles = [access.sshPrivateKey, ...keys]
      .filter((key) => key !== "")
      .map((key, index) => write(`key-${index}`, key.trim().split(/\r?\n/)));
    // ssh passes a configuration file on to the jump host's connection, but not command-line options.
    this.configFile = write("config", [
      ...keyFiles.flatMap((file) => [`IdentityFile ${file}`, "IdentitiesOnly yes"]),
      ...identity,
      `UserKnownHostsFile ${write("known_hosts", access.sshKnownHosts)}`,
      "GlobalKnownHostsFile /dev/null",
      "StrictHostKeyChecking yes",
      SSH_KEX_DIRECTIVE,
      "BatchMode yes",
      "LogLevel ERROR",
      `ConnectTimeout ${seconds}`,
      "ServerAliveInterval 2",
      `ServerAliveCountMax ${Math.ceil(Math.max(seconds, isPatient ? 30 : 0) / 2)}`,
      "ControlMaster auto",
      `ControlPath ${join(this.socketFolder, "%C")}`,
      `ControlPersist ${isPatient ? 5 : 60}`,
    ]);
  }

  /** Runs a command as the login user. A non-zero exit code is returned, not thrown; 255 means that SSH failed. */
  async exec(
    name: string,
    command: string,
    { seconds = 60, triesAllJumpHosts = false, ...streams }: SshScriptOptions = {},
  ): Promise<ExecResult> {
    const { ownSession = false } = this.options;
    const errors = new Set<string>();
    const attempt = async (route: string[]): Promise<ExecResult | undefined> => {
      const args = ["-F", this.configFile, ...route, command];
      const result = await exec("ssh", args, { ...streams, timeout: seconds * 1000, ownSession });
      const isConnected = result.code !== SSH_FAILURE_EXIT_CODE;
      this.jumpHosts.record(route.at(-1)!, isConnected);
      if (isConnected) this.routes.set(name, route);
      else errors.add(result.stderr);
      return isConnected || !triesAllJumpHosts || (interruptSignal.aborted && !ownSession) ? result : undefined;
    };
    const usual = this.getRoute(name);
    const index = triesAllJumpHosts ? usual.indexOf("-J") + 1 : 0;
    const result = await (index === 0
      ? attempt(usual)
      : this.jumpHosts.find(usual[index]!, (host) => attempt(usual.with(index, host))));
    return result ?? { code: SSH_FAILURE_EXIT_CODE, stdout: "", stderr: [...errors].join("") };
  }

  /** Like {@link exec}, but runs a script as root. */
  run(name: string, script: string, options?: SshScriptOptions): Promise<ExecResult> {
    return this.exec(name, `sudo -n sh -c ${quoteForShell(script)}`, options);
  }

  /** Like {@link run}, but returns stdout, and throws on a non-zero exit code. */
  async runOrThrow(name: string, script: string, options?: SshScriptOptions): Promise<string> {
    return requireSuccess(`A command on ${name}`, await this.run(name, script, options));
  }

  /** Connects to a server through any jump host. Returns the error message if there is no way to reach it. */
  async connect(name: string): Promise<string | undefined> {
    const { code, stderr } = await this.exec(name, "true", { ...LONG_COMMAND, triesAllJumpHosts: true });
    interruptSignal.throwIfAborted();
    return code === SSH_FAILURE_EXIT_CODE ? summarizeSshErrors(stderr) : undefined;
  }

  /**
   * Runs a command, or a login shell if it is empty, on this process's terminal. Returns the exit code.
   *
   * @param input replaces this process's standard input
   */
  async runOnTerminal(name: string, command: readonly string[], forceTty = false, input?: Readable): Promise<number> {
    interruptSignal.throwIfAborted();
    const args = [...(forceTty ? ["-t"] : []), ...this.sshArguments(name), "--", ...command];
    const ssh = spawn("ssh", args, { stdio: [input ? "pipe" : "inherit", "inherit", "inherit"] });
    if (input) pipeline(input, ssh.stdin!, () => undefined);
    interruptSignal.addEventListener("abort", () => ssh.kill());
    const [code] = (await once(ssh, "exit")) as [number | null];
    return code ?? SSH_FAILURE_EXIT_CODE;
  }

  /** Yields a command's output lines until it exits or `signal` aborts. Throws if the command fails. */
  async *readLines(name: string, command: string, signal: AbortSignal): AsyncGenerator<string> {
    // A server that has answered before is not tested again, because a deploy key may run only its own requests.
    const failure = this.routes.has(name) ? undefined : await this.connect(name);
    if (failure !== undefined) throw new Error(failure);
    const ssh = spawn("ssh", [...this.sshArguments(name), command], { stdio: ["ignore", "pipe", "pipe"], signal });
    try {
      let errors = "";
      ssh.on("error", ({ message }) => (errors += message));
      ssh.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
      const closed = new Promise((resolve) => ssh.on("close", resolve));
      yield* createInterface({ input: ssh.stdout });
      if ((await closed) !== 0 && !signal.aborted) throw new Error(summarizeSshErrors(errors));
    } finally {
      ssh.kill();
    }
  }

  /** Yields the output of a script that runs as root, and passes its standard error on. Throws if the script fails. */
  async *readBytes(name: string, script: string, signal: AbortSignal): AsyncGenerator<Buffer> {
    const args = [...this.sshArguments(name), `sudo -n sh -c ${quoteForShell(script)}`];
    const ssh = spawn("ssh", args, { stdio: ["ignore", "pipe", "inherit"], signal });
    // A shared connection keeps the pipe open after ssh has been killed.
    ssh.on("error", (error) => ssh.stdout.destroy(error));
    const exited = new Promise((resolve) => ssh.on("exit", resolve));
    try {
      yield* ssh.stdout;
      const code = await exited;
      if (code !== 0)
        throw new Error(code === SSH_FAILURE_EXIT_CODE ? `lost the connection to ${name}` : `it failed on ${name}`);
    } finally {
      ssh.kill();
    }
  }

  /**
   * Forwards a loopback port to an address through the named server, until the connection fails or a signal arrives.
   * Passes ssh's errors on.
   */
  async forwardPort(
    name: string,
    localPort: number,
    { address, port }: { address: string; port: number },
    onListening: () => void,
  ): Promise<void> {
    // A shared connection would keep the port open. Only at the level INFO does ssh say why it cannot reach the address.
    const options = ["ControlPath=none", "ExitOnForwardFailure=yes", "LogLevel=INFO"].flatMap((each) => ["-o", each]);
    const forward = ["-L", `127.0.0.1:${localPort}:[${address}]:${port}`];
    // The command starts once ssh listens, and ends with this process, even if that is killed.
    const args = [...options, ...forward, ...this.sshArguments(name), "echo; cat"];
    const ssh = spawn("ssh", args, { stdio: ["pipe", "pipe", "inherit"], signal: interruptSignal });
    ssh.stdout.once("data", onListening);
    await once(ssh, "exit").finally(() => interruptSignal.throwIfAborted());
  }

  /** Opens a TCP connection to an address, tunneled through the named server. */
  openTunnel(name: string, { address, port }: { address: string; port: number }): Duplex {
    const ssh = spawn("ssh", ["-W", `[${address}]:${port}`, ...this.sshArguments(name)], {
      stdio: ["pipe", "pipe", "ignore"],
    });
    // Node's types omit that a pair may consist of Node streams.
    const pair: unknown = { writable: ssh.stdin, readable: ssh.stdout };
    // Kill ssh on close, because it would wait for minutes if the address does not respond.
    return Duplex.from(pair as Parameters<typeof Duplex.from>[0]).on("close", () => ssh.kill());
  }

  /** Whether the server's sshd refuses SFTP. False if the server is unreachable. */
  async refusesSftp(name: string): Promise<boolean> {
    // Use a separate SSH connection, because a multiplexed one may print the error on the ControlMaster's stderr.
    const args = ["-o", "ControlPath=none", "-s", ...this.sshArguments(name), "sftp"];
    const { stderr } = await exec("ssh", args, { timeout: 30_000 });
    return stderr.includes("subsystem request failed");
  }

  /** Returns the name of the server's usual jump host, if it has one and that is a server of the cluster. */
  getJumpHost(name: string): string | undefined {
    const { ssh } = this.access;
    const host = / -J (\S+)/.exec(ssh[name] ?? "")?.[1];
    return host && Object.keys(ssh).find((each) => ssh[each] === `ssh ${host}`);
  }

  /** Returns the arguments with which ssh reaches a server. The last one is the destination. */
  sshArguments(name: string): string[] {
    return ["-F", this.configFile, ...this.getRoute(name)];
  }

  /** Returns the last arguments for rsync, which copy a local folder's contents to a server's working directory. */
  rsyncArguments(folder: string, name: string): string[] {
    const args = this.sshArguments(name);
    return [`--rsh=ssh ${args.slice(0, -1).join(" ")}`, `${folder}/`, `${args.at(-1)!}:.`];
  }

  async close(): Promise<void> {
    const { folder, socketFolder, configFile } = this;
    const sockets = existsSync(socketFolder) ? readdirSync(socketFolder).filter((name) => /^\w{40}$/.test(name)) : [];
    await Promise.allSettled(
      sockets.map((name) => exec("ssh", ["-F", configFile, "-S", join(socketFolder, name), "-O", "exit", "any"])),
    );
    for (const each of [folder, socketFolder]) rmSync(each, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private getRoute(name: string): string[] {
    const { ssh } = this.access;
    if (ssh[name] === undefined)
      throw new Error(`Unknown server ${name}. The servers are: ${Object.keys(ssh).join(", ")}`);
    return this.routes.get(name) ?? ssh[name].split(" ").slice(1);
  }
}

export function summarizeSshErrors(stderr: string): string {
  return [...new Set(stderr.trim().split(/[\r\n]+/))].join("; ") || "the connection was lost";
}
