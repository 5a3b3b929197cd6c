import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { exec, execOrThrow } from "../exec";
import { SSH_FAILURE_EXIT_CODE, SSH_KEX_DIRECTIVE } from "./fleet";
import { createPrivateFolder, ensureSocketFolder } from "../privateFolder";
import { interruptSignal } from "../interruption";
import type { SshAccess } from "../pulumi/sshAccess";

/** How long ssh-agent keeps the private key, even if this process is killed. The key is only needed to log in. */
const SSH_AGENT_KEY_LIFETIME_SECONDS = 120;

export interface SshTarget {
  server: string;
  /** The remote command. Empty for a login shell. */
  command: readonly string[];
  /** The load balancers that can serve as the SSH jump host if the server's default jump host is down. */
  jumpHosts: readonly string[];
  forceTty?: boolean;
  /** Test the connection first, and throw {@link ServerUnreachableError} if it fails. */
  throwsIfUnreachable?: boolean;
}

/** The connection failed before the remote command was started. */
export class ServerUnreachableError extends Error {}

/**
 * Runs ssh on this process's terminal, with pinned host keys.
 *
 * @returns the exit code of ssh
 */
export async function runSshSession(access: SshAccess, target: SshTarget): Promise<number> {
  // The session reuses the connection that has tested the route.
  const { args, close } = await prepareSshSession(access, target, ["-M", "-o", "ControlPersist=5"]);
  try {
    return await runSshOnTerminal(args);
  } finally {
    await exec("ssh", ["-O", "exit", ...args]).finally(close);
  }
}

export function runSshOnTerminal(args: readonly string[]): Promise<number> {
  interruptSignal.throwIfAborted();
  const ssh = spawn("ssh", args, { stdio: "inherit" });
  interruptSignal.addEventListener("abort", () => ssh.kill());
  return waitForExit(ssh);
}

/** Yields a remote command's output lines until the command exits or `signal` aborts. Throws if the command fails. */
export async function* readSshLines(access: SshAccess, target: SshTarget, signal: AbortSignal): AsyncGenerator<string> {
  const { args, close } = await prepareSshSession(access, target);
  try {
    yield* readSshOutput(args, signal);
  } finally {
    close();
  }
}

/** Like {@link readSshLines}, for complete ssh arguments. */
export async function* readSshOutput(args: readonly string[], signal: AbortSignal): AsyncGenerator<string> {
  const ssh = spawn("ssh", args, { stdio: ["ignore", "pipe", "pipe"], signal });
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

/**
 * Returns the arguments for ssh, and a function that cleans up after the session. The private key is passed to a
 * temporary ssh-agent and never written to a file.
 */
async function prepareSshSession(
  access: SshAccess,
  target: SshTarget,
  probeOptions: string[] = [],
): Promise<{ args: string[]; close: () => void }> {
  const folder = createPrivateFolder("ssh");
  const socketFolder = ensureSocketFolder(folder, "control.TEMPORARY_SUFFIX".length);
  const socket = join(socketFolder, "agent");
  const agent = spawn("ssh-agent", ["-D", "-a", socket], { stdio: ["ignore", "pipe", "inherit"] });
  const close = (): void => {
    agent.kill();
    for (const each of [folder, socketFolder]) rmSync(each, { recursive: true, force: true });
  };
  try {
    // Wait for ssh-agent's first output, which shows that its socket is ready.
    await Promise.race([once(agent.stdout, "data"), waitForExit(agent)]);
    const env = { ...process.env, SSH_AUTH_SOCK: socket };
    await execOrThrow("ssh-add", ["-t", String(SSH_AGENT_KEY_LIFETIME_SECONDS), "-"], {
      env,
      input: access.sshPrivateKey,
    });
    const config = ["-F", writeSshConfig(folder, socket, access.sshKnownHosts)];
    config.push("-S", join(socketFolder, "control"));
    const route = await findWorkingSshRoute(access, target, [...config, ...probeOptions]);
    interruptSignal.throwIfAborted();
    return { args: [...config, ...(target.forceTty ? ["-t"] : []), ...route, "--", ...target.command], close };
  } catch (error) {
    close();
    throw error;
  }
}

async function waitForExit(child: ChildProcess): Promise<number> {
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? SSH_FAILURE_EXIT_CODE;
}

/** Returns the ssh arguments that reach the server: through its usual jump host or, if that fails, through another one. */
async function findWorkingSshRoute(
  { ssh }: SshAccess,
  { server, jumpHosts, throwsIfUnreachable }: SshTarget,
  config: string[],
): Promise<string[]> {
  const usual = ssh[server]!.split(" ").slice(1);
  const jumpIndex = usual.indexOf("-J") + 1;
  if (jumpIndex === 0 && !throwsIfUnreachable) return usual;
  const others = jumpHosts.flatMap((name) => ssh[name]?.split(" ").at(-1) ?? []);
  const routes =
    jumpIndex === 0 ? [usual] : [...new Set([usual[jumpIndex]!, ...others])].map((host) => usual.with(jumpIndex, host));
  let errors = "";
  for (const route of routes) {
    const { code, stderr } = await exec("ssh", [...config, ...route, "true"]);
    interruptSignal.throwIfAborted();
    if (code !== SSH_FAILURE_EXIT_CODE) return route;
    errors ||= stderr;
  }
  if (throwsIfUnreachable) throw new ServerUnreachableError(summarizeSshErrors(errors));
  return usual;
}

export function summarizeSshErrors(stderr: string): string {
  return stderr.trim().replaceAll(/[\r\n]+/g, "; ") || "the connection was lost";
}

/** Writes an ssh configuration file, because command-line options would not apply to the jump host connection. */
function writeSshConfig(folder: string, agentSocket: string, knownHosts: readonly string[]): string {
  const [configFile, knownHostsFile] = [join(folder, "config"), join(folder, "known_hosts")];
  writeFileSync(knownHostsFile, `${knownHosts.join("\n")}\n`);
  writeFileSync(
    configFile,
    `IdentityAgent "${agentSocket}"
IdentityFile none
UserKnownHostsFile "${knownHostsFile}"
GlobalKnownHostsFile /dev/null
StrictHostKeyChecking yes
${SSH_KEX_DIRECTIVE}
BatchMode yes
LogLevel ERROR
ConnectTimeout 10
ServerAliveInterval 15
`,
  );
  return configFile;
}
