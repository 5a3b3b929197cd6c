import type { HostFacts } from "./facts.ts";
import type { OsRelease } from "../../core/hosts/hosts.ts";

/**
 * One result of a host's preflight check. A `problem` would make the deployment fail or cause damage. A `warning` is
 * worth knowing before deploying.
 */
export interface HostFinding {
  level: "problem" | "warning";
  host: string;
  what: string;
  hint: string;
}

/** The error for a host whose sshd offers no SFTP, used by both `ha-cluster preflight` and `pulumi up`. */
export const SFTP_UNAVAILABLE_MESSAGE = {
  cause: "sshd does not offer sftp, which is needed to copy the scripts",
  hint: "add `Subsystem sftp internal-sftp` to /etc/ssh/sshd_config; systemctl reload ssh",
};

export function checkHostReachable({
  host,
  unreachable,
}: {
  host: { name: string };
  unreachable?: string;
}): HostFinding[] {
  if (unreachable === undefined) return [];
  const hint = /sudo/.test(unreachable)
    ? "give the user passwordless sudo: `USER ALL=(ALL) NOPASSWD: ALL` in /etc/sudoers.d"
    : "check the address, port, user, key and hostKey in the stack file; ssh must log in without a prompt";
  return [{ level: "problem", host: host.name, what: `cannot be inspected: ${unreachable}`, hint }];
}

/** Checks the basic requirements for deploying to a host: OS release, tools, and writable disk space. */
export function checkHostPrerequisites(
  host: { name: string; release?: OsRelease },
  facts: HostFacts,
  needed: { tools: readonly string[]; mib: number },
): HostFinding[] {
  const findings: HostFinding[] = [];
  const add = (level: HostFinding["level"], what: string, hint: string): void =>
    void findings.push({ level, host: host.name, what, hint });
  if (host.release !== undefined && facts.release !== undefined && host.release !== facts.release)
    add(
      "problem",
      `runs ${facts.release}, but the stack file specifies ${host.release}`,
      `set release: ${facts.release}`,
    );
  for (const tool of facts.missingTools.filter((each) => needed.tools.includes(each)))
    if (tool === "openssl")
      add("warning", "openssl is missing", "run apt-get install openssl; without it, deployments cannot check TLS");
    else if (tool === "sftp") add("problem", SFTP_UNAVAILABLE_MESSAGE.cause, SFTP_UNAVAILABLE_MESSAGE.hint);
    else add("problem", `${tool} is missing`, `install the package that provides ${tool}`);
  for (const [folder, mib] of Object.entries(facts.freeMibByFolder))
    if (mib < needed.mib)
      add("problem", `only ${mib} MiB are free on ${folder}`, `free some space: at least ${needed.mib} MiB`);
  for (const folder of facts.readOnlyFolders)
    add("problem", `${folder} is not writable`, "remount the file system read-write; check the disk and free inodes");
  return findings;
}

/** Whether a socket bound to `address` also occupies the same port on `other`. */
export function doesBindAddressCover(address: string, other: string): boolean {
  if (address === "*" || address === "::") return true;
  return address === other || (address === "0.0.0.0" && !other.includes(":"));
}
