import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readScript, onDemandScriptPath } from "../../../core/push/readNodeFiles.ts";
import { STATUS_LINE_FILTER } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { SHOW_ADDRESSES_COMMAND } from "../../../clients/ssh/balancers/vipHolders.ts";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { type SshClient, SSH_FAILURE_EXIT_CODE } from "../../../clients/ssh/sshClient.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { InspectedServer } from "../checks/vrrp.ts";
import { listDaemons } from "../checks/daemons.ts";
import { getDeployedSysctls } from "../checks/network.ts";
import { hasSharedFolders } from "../checks/storage.ts";
import { SHARED_MOUNT_POINT } from "../../../core/tiers/app/render/sharedFolders.ts";
import { listVersionCheckedPackages } from "../checks/system.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { type MachineFacts, parseMachineFacts } from "./facts.ts";
import { readSshTimeout } from "../../../clients/ssh/sshTimeout.ts";

/**
 * The time limit for inspecting one server. It must exceed the sum of the timeouts in the inspection script, or a slow
 * database or backup repository is reported as an unreachable server. SSH keepalives detect a dead server sooner.
 */
const INSPECTION_TIMEOUT_SECONDS = 120;

/** The time limit for storage servers and their clients, whose inspection may wait for Pacemaker or NFS. */
const STORAGE_INSPECTION_TIMEOUT_SECONDS = 240;

const INSPECT_FOLDER = join(import.meta.dirname, "../inspect");
const ASK_SCRIPT = join(import.meta.dirname, "../../../core/push/server/ask.pl");

/** `status` leaves out the facts that only the drift checks need, such as files and packages. */
type InspectionScope = "full" | "status";

export type InspectionSsh = Pick<SshClient, "run" | "getJumpHost">;

export interface UnreachableServer {
  name: string;
  reason: string;
  /** The server's usual jump host. Set only if that host and all other load balancers are unreachable. */
  jump?: string;
}

/**
 * Inspects all servers in parallel. Servers whose jump host is unreachable are retried through another load balancer.
 */
export async function inspectServers(
  fleet: InspectionSsh,
  machines: readonly DeployedMachine[],
  scope: InspectionScope = "full",
): Promise<{ inspections: InspectedServer[]; unreachable: UnreachableServer[] }> {
  const results = await Promise.all(machines.map((machine) => inspectServer(fleet, machine, scope)));
  const inspections: InspectedServer[] = [];
  const unreachable: UnreachableServer[] = [];
  const hasJumpHost = machines.some(({ role }, at) => role === "load-balancer" && typeof results[at] !== "string");
  for (const [at, machine] of machines.entries()) {
    const facts = results[at]!;
    const jump = hasJumpHost ? undefined : fleet.getJumpHost(machine.name);
    if (typeof facts === "string") unreachable.push({ name: machine.name, reason: facts, ...(jump && { jump }) });
    else inspections.push({ machine, facts });
  }
  return { inspections, unreachable };
}

/** Inspects a server in one SSH round trip. Returns its facts, or an error message. */
export async function inspectServer(
  fleet: InspectionSsh,
  machine: DeployedMachine,
  scope: InspectionScope = "full",
): Promise<MachineFacts | string> {
  const inspect = async (): Promise<ExecResult & { before: number; after: number }> => {
    const before = Date.now() / 1000;
    const result = await fleet.run(machine.name, "sh", {
      input: buildInspectionScript(machine, scope),
      seconds:
        machine.role === "storage" || hasSharedFolders(machine)
          ? STORAGE_INSPECTION_TIMEOUT_SECONDS
          : Math.max(INSPECTION_TIMEOUT_SECONDS, readSshTimeout()),
      triesAllJumpHosts: true,
    });
    return { ...result, before, after: Date.now() / 1000 };
  };
  let attempt = await inspect();
  // A busy server may time out when all connections open at once. One behind a load balancer has had several attempts.
  if (attempt.code === SSH_FAILURE_EXIT_CODE && fleet.getJumpHost(machine.name) === undefined)
    attempt = await inspect();
  const { code, stdout, stderr, before, after } = attempt;
  if (code === 0) {
    try {
      return parseMachineFacts(machine.name, stdout, { before, after });
    } catch (error) {
      return (error as Error).message;
    }
  }
  const lastError = stderr.trim().split("\n").at(-1);
  return lastError === undefined || lastError === "" ? `ssh exited with code ${code}` : lastError;
}

/** Builds the inspection script for a server. It is sent on stdin, so its contents appear on no command line. */
export function buildInspectionScript(machine: DeployedMachine, scope: InspectionScope = "full"): string {
  const wanted = machine.files.map(({ path, text, part, hasSecrets }) => {
    const sum = hash("sha256", text);
    return `${sum} ${part === "secrets" || hasSecrets ? "secret" : "shown"} ${path}`;
  });
  const units = listDaemons(machine).map(({ unit }) => unit);
  const engine = detectDeployedDatabaseEngine(machine.files)?.name;
  const roleScript = join(INSPECT_FOLDER, `${machine.role}.sh`);
  return [
    `show_addresses() { ${SHOW_ADDRESSES_COMMAND}; }`,
    `status_lines() { ${STATUS_LINE_FILTER}; }`,
    `ASK_PL_SOURCE=${quoteForShell(readScript(ASK_SCRIPT))}`,
    `export STATUS_ONLY=${scope === "status" ? "yes" : ""}`,
    `SYSCTLS=${quoteForShell([...getDeployedSysctls(machine).keys()].join(" "))}`,
    `UNITS=${quoteForShell(units.join(" "))}`,
    `PACKAGES=${quoteForShell(listVersionCheckedPackages(machine).join(" "))}`,
    `NFS_MOUNT_POINT=${hasSharedFolders(machine) ? SHARED_MOUNT_POINT : ""}`,
    `EXPECTED_FILES=${quoteForShell(wanted.join("\n"))}`,
    `DATABASE_INSPECT_SCRIPT=${quoteForShell(engine === undefined ? "" : readScript(onDemandScriptPath(engine, "inspect.sh")))}`,
    readScript(join(INSPECT_FOLDER, "inspect.sh")),
    existsSync(roleScript) ? readScript(roleScript) : "",
    "print_sections\n",
  ].join("\n");
}
