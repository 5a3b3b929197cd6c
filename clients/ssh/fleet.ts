import { spawn } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { quoteForShell } from "../../core/base/shell";
import type { ClusterSummary } from "../../core/plan/describe";
import { exec, type ExecOptions, type ExecResult, execOrThrow } from "../exec";
import { createPrivateFolder, ensureSocketFolder } from "../privateFolder";
import type { Stack } from "../pulumi/stack";

/** The exit code with which ssh reports its own failure, as opposed to a failure of the remote command. */
export const SSH_FAILURE_EXIT_CODE = 255;

/**
 * Turns off sntrup761, which takes 0.2 s of CPU time per connection in OpenSSH 9.2. From version 9.9, ssh uses the much
 * faster post-quantum ML-KEM instead.
 */
export const SSH_KEX_DIRECTIVE = "KexAlgorithms -sntrup*";

/** The length of an SSH control socket's name: 40 characters for %C in ControlPath, and a temporary suffix of 17. */
const CONTROL_SOCKET_NAME_BYTES = 40 + 17;

/** The stack outputs of the Pulumi program. */
export interface ClusterOutputs extends ClusterSummary {
  sshPrivateKey: string;
  sshKnownHosts: string[];
}

export interface SshScriptOptions {
  /** The script's standard input. */
  input?: ExecOptions["input"];
  /** The timeout in seconds. Default: 60. */
  seconds?: number;
  /** Receives the remote script's output as it is printed. */
  echo?: ExecOptions["echo"];
  /** The load balancer to use as the SSH jump host instead of the server's default jump host. */
  jumpHost?: string;
}

export interface FleetOptions {
  ownSession?: boolean;
  keys?: readonly string[];
}

/**
 * SSH access to the servers of a cluster, using the SSH commands in its stack outputs. Host keys are always verified,
 * and internal servers are reached through a load balancer.
 *
 * One connection per server stays open until {@link close}.
 */
export class Fleet {
  private constructor(
    readonly outputs: ClusterOutputs,
    /** A private temporary folder that holds the SSH keys and configuration. */
    private readonly folder: string,
    private readonly ownSession: boolean,
    private readonly socketFolder = ensureSocketFolder(folder, CONTROL_SOCKET_NAME_BYTES),
  ) {}

  static async open(stack: Stack): Promise<Fleet> {
    const outputs = await stack.outputs<Partial<ClusterOutputs>>({ secrets: true });
    if (outputs.servers === undefined)
      throw new Error(`Stack ${stack.options.name} has no outputs yet. Run pulumi up to create the cluster`);
    return Fleet.fromOutputs(outputs as ClusterOutputs);
  }

  /**
   * Sets up SSH access to the servers from stack outputs. An undeployed stack's outputs can be derived from its plan.
   *
   * @param options.ownSession keep remote commands running after Ctrl-C, for callers that wait for them to finish
   * @param options.keys additional private keys to try. By default, sshd allows six attempts in total.
   */
  static fromOutputs(outputs: ClusterOutputs, { ownSession = false, keys = [] }: FleetOptions = {}): Fleet {
    const fleet = new Fleet(outputs, createPrivateFolder("fleet"), ownSession);
    fleet.writeSshClientConfig([outputs.sshPrivateKey, ...keys]);
    return fleet;
  }

  /** Lists the names of all servers, or of those with the given role. */
  listServers(role?: string): string[] {
    const servers = Object.entries(this.outputs.servers);
    return servers.filter(([, server]) => role === undefined || server.role === role).map(([name]) => name);
  }

  /** Runs a script as root on a server. A non-zero exit code is returned, not thrown; 255 means that SSH failed. */
  run(
    name: string,
    script: string,
    { input = "", seconds = 60, echo, jumpHost }: SshScriptOptions = {},
  ): Promise<ExecResult> {
    const args = [...this.sshArguments(name, jumpHost), `sudo -n sh -c ${quoteForShell(script)}`];
    const { ownSession } = this;
    return exec("ssh", args, { input, timeout: seconds * 1000, ownSession, ...(echo ? { echo } : {}) });
  }

  /** Opens a TCP connection to an address, tunneled through the named server. */
  openTunnel(name: string, { address, port }: { address: string; port: number }): Duplex {
    const ssh = spawn("ssh", ["-W", `[${address}]:${port}`, ...this.sshArguments(name)], {
      stdio: ["pipe", "pipe", "ignore"],
    });
    // Kill ssh on close, because it would wait for minutes if the address does not respond.
    return Duplex.from({ writable: ssh.stdin, readable: ssh.stdout }).on("close", () => ssh.kill());
  }

  /** Whether the server's sshd refuses SFTP. False if the server is unreachable. */
  async refusesSftp(name: string): Promise<boolean> {
    // Use a separate SSH connection, because a multiplexed one may print the error on the ControlMaster's stderr.
    const args = ["-o", "ControlPath=none", "-s", ...this.sshArguments(name), "sftp"];
    const { stderr } = await exec("ssh", args, { input: "", timeout: 30_000 });
    return stderr.includes("subsystem request failed");
  }

  /** Runs a script as root on a server and returns stdout. Throws on a non-zero exit code. */
  runOrThrow(name: string, script: string, { input = "", seconds = 60 }: SshScriptOptions = {}): Promise<string> {
    const args = [...this.sshArguments(name), `sudo -n sh -c ${quoteForShell(script)}`];
    return execOrThrow("ssh", args, { input, timeout: seconds * 1000 });
  }

  /**
   * Returns the name of the server's jump host. Undefined for a direct connection, or for a jump host outside the
   * cluster.
   */
  getJumpHost(name: string): string | undefined {
    const sshWords = (this.outputs.ssh[name] ?? "").split(" ");
    const host = sshWords[sshWords.indexOf("-J") + 1];
    if (!sshWords.includes("-J")) return undefined;
    return Object.keys(this.outputs.ssh).find((each) => this.outputs.ssh[each] === `ssh ${host}`);
  }

  async close(): Promise<void> {
    try {
      const names = Object.keys(this.outputs.ssh);
      await Promise.all(names.map((name) => exec("ssh", ["-O", "exit", ...this.sshArguments(name)])));
    } finally {
      for (const folder of [this.folder, this.socketFolder]) rmSync(folder, { recursive: true, force: true });
    }
  }

  /** Returns the arguments with which ssh reaches a server. The last one is the destination. */
  sshArguments(name: string, jumpHost?: string): string[] {
    const command = this.outputs.ssh[name];
    if (command === undefined)
      throw new Error(`Unknown server ${name}. The servers are: ${this.listServers().join(", ")}`);
    const sshWords = command.split(" ").slice(1);
    if (jumpHost !== undefined) sshWords[sshWords.indexOf("-J") + 1] = this.outputs.ssh[jumpHost]!.split(" ").at(-1)!;
    return ["-F", join(this.folder, "config"), ...sshWords];
  }

  private writeSshClientConfig(keys: readonly string[]): void {
    const seconds = parseSshTimeout(process.env["HA_CLUSTER_SSH_TIMEOUT"]);
    const knownHostsFile = join(this.folder, "known_hosts");
    const files = keys.map((key, index) => {
      const file = join(this.folder, `key-${index}`);
      writeFileSync(file, key, { mode: 0o600 });
      return file;
    });
    writeFileSync(knownHostsFile, `${this.outputs.sshKnownHosts.join("\n")}\n`, { mode: 0o600 });
    // ssh passes a configuration file on to the jump host connection (-J), but not command-line options.
    const config = `Host *
${files.map((file) => `  IdentityFile ${file}`).join("\n")}
  IdentitiesOnly yes
  IdentityAgent none
  UserKnownHostsFile ${knownHostsFile}
  GlobalKnownHostsFile /dev/null
  StrictHostKeyChecking yes
  ${SSH_KEX_DIRECTIVE}
  BatchMode yes
  LogLevel ERROR
  ConnectTimeout ${seconds}
  ServerAliveInterval 2
  ServerAliveCountMax ${Math.ceil(seconds / 2)}
  ControlMaster auto
  ControlPath ${join(this.socketFolder, "%C")}
  ControlPersist 60
`;
    writeFileSync(join(this.folder, "config"), config, { mode: 0o600 });
  }
}

/** Parses how many seconds a server may take to answer SSH before it counts as unreachable. */
export function parseSshTimeout(text: string | undefined): number {
  if (!text) return 5;
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  throw new Error(
    `HA_CLUSTER_SSH_TIMEOUT is "${text}". Set it to a whole number of seconds from 1 to 999, or unset it`,
  );
}
