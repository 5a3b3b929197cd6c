import type { HostFacts } from "./facts";
import type { Release } from "../../core/config/hosts";

/** `problem`: a push would fail, or break something; `warning`: worth knowing first. */
export interface HostFinding {
  level: "problem" | "warning";
  host: string;
  what: string;
  mend: string;
}

/** Also of a host that was pushed to before its sshd changed. */
export const NO_SFTP = {
  cause: "sshd offers no sftp, by which scripts are copied",
  mend: "add `Subsystem sftp internal-sftp` to /etc/ssh/sshd_config; systemctl reload ssh",
};

export function reached({ host, unreachable }: { host: { name: string }; unreachable?: string }): HostFinding[] {
  if (unreachable === undefined) return [];
  const mend = /sudo/.test(unreachable)
    ? "let the user run everything without a password: `USER ALL=(ALL) NOPASSWD: ALL` in /etc/sudoers.d"
    : "check address, port, user, key and hostKey in the stack file; ssh must log in without a question";
  return [{ level: "problem", host: host.name, what: `cannot be looked at: ${unreachable}`, mend }];
}

/** Whether anything could be pushed there. */
export function usable(
  host: { name: string; release?: Release },
  facts: HostFacts,
  needed: { tools: readonly string[]; mib: number },
): HostFinding[] {
  const found: HostFinding[] = [];
  const add = (level: HostFinding["level"], what: string, mend: string): void =>
    void found.push({ level, host: host.name, what, mend });
  if (host.release !== undefined && facts.release !== undefined && host.release !== facts.release)
    add("problem", `runs ${facts.release}, the stack file says ${host.release}`, `write release: ${facts.release}`);
  for (const tool of facts.missing.filter((each) => needed.tools.includes(each)))
    if (tool === "openssl")
      add("warning", "openssl is missing", "apt-get install openssl: without it a push can't check TLS");
    else if (tool === "sftp") add("problem", NO_SFTP.cause, NO_SFTP.mend);
    else add("problem", `${tool} is missing`, `install the package that has ${tool}`);
  for (const [place, mib] of Object.entries(facts.free))
    if (mib < needed.mib)
      add("problem", `only ${mib} MiB are free on ${place}`, `free some space: at least ${needed.mib} MiB`);
  for (const place of facts.readOnly)
    add("problem", `nothing can be written to ${place}`, "remount it, check disk and inodes");
  return found;
}

/** Whether a socket on `address` takes the port of `other` too. */
export function covers(address: string, other: string): boolean {
  if (address === "*" || address === "::") return true;
  return address === other || (address === "0.0.0.0" && !other.includes(":"));
}
