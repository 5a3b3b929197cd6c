import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exec, execOrThrow } from "../exec";
import { SSH_FAILURE_EXIT_CODE } from "./fleet";
import { createPrivateFolder } from "../privateFolder";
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
}

/**
 * Runs ssh on this process's terminal, with pinned host keys. The private key is passed to a temporary ssh-agent and never
 * written to a file.
 *
 * @returns the exit code of ssh
 */
export async function runSshSession(reach: SshAccess, target: SshTarget): Promise<number> {
  const folder = createPrivateFolder("ssh");
  const socket = join(folder, "agent");
  const agent = spawn("ssh-agent", ["-D", "-a", socket], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    // Wait for ssh-agent's first output, which shows that its socket is ready.
    await Promise.race([once(agent.stdout, "data"), waitForExit(agent)]);
    const env = { ...process.env, SSH_AUTH_SOCK: socket };
    await execOrThrow("ssh-add", ["-t", String(SSH_AGENT_KEY_LIFETIME_SECONDS), "-"], {
      env,
      input: reach.sshPrivateKey,
    });
    const config = ["-F", writeSshConfig(folder, socket, reach.sshKnownHosts)];
    const route = await findWorkingSshRoute(reach, target, config);
    interruptSignal.throwIfAborted();
    const args = [...config, ...(target.forceTty ? ["-t"] : []), ...route, "--", ...target.command];
    const ssh = spawn("ssh", args, { stdio: "inherit" });
    interruptSignal.addEventListener("abort", () => ssh.kill());
    return await waitForExit(ssh);
  } finally {
    agent.kill();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function waitForExit(child: ChildProcess): Promise<number> {
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? SSH_FAILURE_EXIT_CODE;
}

/** Returns the ssh arguments that reach the server: through its usual jump host or, if that fails, through another one. */
async function findWorkingSshRoute(
  { ssh }: SshAccess,
  { server, jumpHosts }: SshTarget,
  config: string[],
): Promise<string[]> {
  const usual = ssh[server]!.split(" ").slice(1);
  const jumpIndex = usual.indexOf("-J") + 1;
  if (jumpIndex === 0) return usual;
  const others = jumpHosts.flatMap((name) => ssh[name]?.split(" ").at(-1) ?? []);
  for (const jumpHost of new Set([usual[jumpIndex]!, ...others])) {
    interruptSignal.throwIfAborted();
    const route = usual.with(jumpIndex, jumpHost);
    if ((await exec("ssh", [...config, ...route, "true"])).code !== SSH_FAILURE_EXIT_CODE) return route;
  }
  return usual;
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
BatchMode yes
LogLevel ERROR
ConnectTimeout 10
ServerAliveInterval 15
`,
  );
  return configFile;
}
