import { join } from "node:path";
import { errorMessage } from "../../core/base/format.ts";
import type { Secrets } from "../../core/config/spec.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import type { ConfigFile } from "../../core/base/file.ts";
import { renderServerFiles, renderRoleSecretFiles } from "../../core/push/render/serverFiles.ts";
import type { SampleAppFiles } from "../../core/tiers/app/samples.ts";
import { listSecretPlaceholders } from "../../core/hosts/ownConfigFiles.ts";

/** The shell script that diffs a host's files, here and in deployments. It redacts passwords on the host itself. */
const DIFF_SCRIPT_PATH = join(import.meta.dirname, "../../core/hosts/server/differences.sh");

/** The changes that the first deployment makes to the files of one host. */
export interface HostFileDiff {
  host: string;
  /** Unified diffs, plus one line per secret file and per change of mode or owner. Empty if nothing changes. */
  text: string;
  /** Why the host could not be inspected. */
  unreachable?: string;
}

/** Runs a script on a host and returns its output. Rejects if the script fails. */
export type HostScriptRunner = (script: string, input?: string) => Promise<string>;

/** Compares the files of one host with the planned files, without changing the host. */
export async function diffHostFiles(
  fleet: SshClient,
  plan: Plan,
  node: PlannedServer,
  secrets: Secrets,
  samples: SampleAppFiles,
): Promise<HostFileDiff> {
  const host = node.hostname;
  const runScript: HostScriptRunner = async (script, input = "") => {
    const { code, stdout, stderr } = await fleet.run(host, script, { input });
    if (code !== 0) throw new Error(stderr.trim() || `ssh exited with code ${code}`);
    return stdout;
  };
  // Render the secret files with empty secrets, because only their paths are needed.
  const emptySecrets = { vrrp: "", database: "", storePassword: () => "", certificateKeys: {} };
  const paths = renderRoleSecretFiles(plan, node, emptySecrets).map(({ path }) => path);
  const files = renderServerFiles(plan, node, samples);
  // The host's copy of a file with secret placeholders has the secrets in plain text, so it is only listed.
  const withSecrets = files.filter(({ text }) => listSecretPlaceholders(text).length > 0).map(({ path }) => path);
  try {
    const keepsPermissions = node.role === "load-balancer" && node.ownConfig !== undefined;
    const comparable = files.filter(({ path }) => !withSecrets.includes(path));
    const text = await collectFileDiffs(runScript, comparable, [...withSecrets, ...paths], keepsPermissions);
    return { host, text: maskPassword(text, secrets.vrrpPassword) };
  } catch (error) {
    return { host, text: "", unreachable: errorMessage(error) };
  }
}

/**
 * Diffs the files one at a time, to stay within sshd's limit of sessions per connection (MaxSessions).
 *
 * @param secretPaths files that are listed without comparing their content
 * @param keepsPermissions whether a push keeps the mode and owner of existing files
 */
export async function collectFileDiffs(
  runScript: HostScriptRunner,
  files: readonly ConfigFile[],
  secretPaths: readonly string[],
  keepsPermissions = false,
): Promise<string> {
  let text = "";
  for (const { path, mode, text: content } of files)
    text += await runScript(
      `${readScript(DIFF_SCRIPT_PATH)}\n${keepsPermissions ? "" : `print_permission_changes ${path} ${mode}`}\nprint_file_difference ${path}`,
      content,
    );
  return (
    text +
    (await runScript(
      `${readScript(DIFF_SCRIPT_PATH)}\n${secretPaths.map((path) => `print_whether_secret_exists ${path}`).join("\n")}`,
    ))
  );
}

/**
 * Masks every occurrence of a known password. Short passwords are skipped because they may be ordinary words, as in
 * `redact` in common.sh.
 */
function maskPassword(text: string, password: string | undefined): string {
  return password === undefined || password.length < 6 ? text : text.replaceAll(password, "***");
}
