import { join } from "node:path";
import type { Secrets } from "../../core/config/spec";
import { readToRun } from "../../core/scripts/readNodeFiles";
import type { Fleet } from "../../clients/ssh/fleet";
import type { Plan, PlannedServer } from "../../core/plan/plan";
import type { ConfigFile } from "../../core/base/file";
import { filesOf, secretFilesOf } from "../../core/render/files";
import type { Samples } from "../../core/tiers/app/samples";

/** The functions that a push itself uses; they hide passwords before anything leaves the host. */
const DIFFERENCES = join(__dirname, "..", "..", "core", "scripts", "adopt", "differences.sh");

/** What the first push changes in the files of one host. */
export interface Differences {
  host: string;
  /** Unified diffs, and a line for each secret and each mode or owner; empty where nothing changes. */
  text: string;
  /** Why it could not be looked at. */
  unreachable?: string;
}

/** Runs a script on a host and gives what it prints; rejects with the reason where that fails. */
export type Ask = (script: string, input?: string) => Promise<string>;

/** Reads the files of one host, and writes none. */
export async function differences(
  fleet: Fleet,
  plan: Plan,
  node: PlannedServer,
  secrets: Secrets,
  samples: Samples,
): Promise<Differences> {
  const host = node.hostname;
  const ask: Ask = async (script, input = "") => {
    const { code, stdout, stderr } = await fleet.run(host, script, { input });
    if (code !== 0) throw new Error(stderr.trim() || `ssh ended with ${code}`);
    return stdout;
  };
  // Of these only the paths count: what is in them stays here.
  const nothing = { vrrp: "", database: "", storePassword: () => "", certificateKeys: {} };
  const paths = secretFilesOf(plan, node, nothing).map(({ path }) => path);
  try {
    const text = await textOf(ask, filesOf(plan, node, samples), paths);
    return { host, text: hide(text, secrets.vrrpPassword) };
  } catch (error) {
    return { host, text: "", unreachable: error instanceof Error ? error.message : String(error) };
  }
}

/**
 * Each file found against its new text, one after the other: no more than a connection takes at once (sshd's MaxSessions).
 *
 * @param secretPaths are named and not looked into
 */
export async function textOf(ask: Ask, files: readonly ConfigFile[], secretPaths: readonly string[]): Promise<string> {
  let text = "";
  for (const { path, mode, text: content } of files)
    text += await ask(`${readToRun(DIFFERENCES)}\nrights ${path} ${mode}\ndifference ${path}`, content);
  return text + (await ask(`${readToRun(DIFFERENCES)}\n${secretPaths.map((path) => `secret ${path}`).join("\n")}`));
}

/** A password that the stack knows, wherever it is; a shorter one may be any word (see redact in core/scripts/push/common.sh). */
function hide(text: string, password: string | undefined): string {
  return password === undefined || password.length < 6 ? text : text.replaceAll(password, "***");
}
