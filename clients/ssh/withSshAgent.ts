import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../process/exec.ts";
import { createPrivateFolder, ensureSocketFolder } from "../process/privateFolder.ts";
import type { SshAccess } from "../pulumi/sshAccess.ts";
import { SshClient } from "./sshClient.ts";
import { readSshTimeout } from "./sshTimeout.ts";

/** Runs `action` with a client for long sessions. Its key is held by a temporary ssh-agent, and never written to a file. */
export async function withSshAgent<T>(access: SshAccess, action: (ssh: SshClient) => Promise<T>): Promise<T> {
  // The agent outlives a killed process, so it keeps the key only for as long as the logins may take.
  const lifetime = String(24 * readSshTimeout(10));
  const folder = createPrivateFolder("agent");
  const socket = join(ensureSocketFolder(folder, "agent".length), "agent");
  const identity = [`IdentityAgent "${socket}"`, "IdentityFile none"];
  const ssh = new SshClient({ ...access, sshPrivateKey: "" }, { identity, isPatient: true });
  const agent = spawn("ssh-agent", ["-D", "-a", socket], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    // The agent's first output shows that its socket is ready.
    await Promise.race([once(agent.stdout, "data"), once(agent, "exit")]);
    const env = { ...process.env, SSH_AUTH_SOCK: socket };
    await execOrThrow("ssh-add", ["-t", lifetime, "-"], { env, input: access.sshPrivateKey });
    return await action(ssh);
  } finally {
    agent.kill();
    rmSync(folder, { recursive: true, force: true });
    await ssh.close();
  }
}
