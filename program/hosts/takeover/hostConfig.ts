import { join } from "node:path";
import { readScript } from "../../../core/push/readNodeFiles.ts";
import type { SshClient } from "../../../clients/ssh/sshClient.ts";
import type { ConfigLine } from "../../../core/base/configLine.ts";

const READ_CONFIG_SCRIPT_PATH = join(import.meta.dirname, "../../../core/hosts/on-demand/load-balancer-config.sh");

/**
 * A host's hand-written HAProxy and keepalived configuration, including passwords. Empty on a host that ha-cluster
 * already manages.
 */
export interface HostConfig {
  haproxy: ConfigLine[];
  keepalived: ConfigLine[];
  /** Files of the haproxy package that were not edited. */
  unmodifiedPackageFiles: string[];
}

/** A hand-written HAProxy or keepalived directive whose effect the generated configuration does not keep. */
export interface DroppedConfigRule extends ConfigLine {
  /** The header of the enclosing section, such as `frontend www`. Empty at the top level. */
  section: string;
  /** Why the generated configuration drops the directive, if that is not obvious from the directive. */
  reason?: string;
}

/**
 * Reads a host's HAProxy and keepalived configuration over SSH. An error never contains the script's standard output.
 */
export async function readHostConfig(fleet: SshClient, host: string): Promise<HostConfig | { error: string }> {
  const { code, stdout, stderr } = await fleet.run(host, readScript(READ_CONFIG_SCRIPT_PATH));
  const config = code === 0 ? parseHostConfig(stdout) : undefined;
  return config ?? { error: stderr.trim() || `the host's configuration dump is incomplete (exit code ${code})` };
}

/** Parses the output of core/hosts/on-demand/load-balancer-config.sh. Returns undefined if it is truncated. */
export function parseHostConfig(output: string): HostConfig | undefined {
  const records = output.split("\n").map((record) => record.split("\t"));
  const ofKind = (kind: string): string[][] => records.filter(([first]) => first === kind);
  const linesOf = (daemon: string): ConfigLine[] =>
    ofKind(daemon).map(([, file, line, ...text]) => ({ file: file!, line: Number(line), text: text.join("\t") }));
  if (ofKind("end").length === 0) return undefined;
  return {
    haproxy: linesOf("haproxy"),
    keepalived: linesOf("keepalived"),
    unmodifiedPackageFiles: ofKind("stock").map(([, file]) => file!),
  };
}
