import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readScript, onDemandScriptPath } from "../../../core/scripts/readNodeFiles";
import { STATUS_LINE_FILTER } from "../../../clients/haproxyStats";
import { SHOW_ADDRESSES_COMMAND } from "../../../clients/vipHolders";
import type { ExecResult } from "../../../clients/exec";
import { type Fleet, parseSshTimeout, SSH_FAILURE_EXIT_CODE } from "../../../clients/ssh/fleet";
import { quoteForShell } from "../../../core/base/shell";
import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines";
import type { InspectedServer } from "../checks/vrrp";
import { listDaemons } from "../checks/daemons";
import { getDeployedSysctls } from "../checks/network";
import { hasSharedFolders } from "../checks/storage";
import { SHARED_MOUNT_POINT } from "../../../core/tiers/app/render/sharedFolders";
import { listVersionCheckedPackages } from "../checks/system";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import { type MachineFacts, parseMachineFacts } from "./facts";

/**
 * The time limit for inspecting one server. It must exceed the sum of the timeouts in the inspection script, or a slow
 * database or backup repository is reported as an unreachable server. SSH keepalives detect a dead server sooner.
 */
const INSPECTION_TIMEOUT_SECONDS = 90;

/** The time limit for storage servers and their clients, whose inspection may wait for Pacemaker or NFS. */
const STORAGE_INSPECTION_TIMEOUT_SECONDS = 240;

const SERVER_SCRIPTS_FOLDER = join(__dirname, "..", "..", "..", "core", "scripts");

/** `status` leaves out the facts that only the drift checks need, such as files and packages. */
type InspectionScope = "full" | "status";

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
  fleet: Fleet,
  machines: readonly DeployedMachine[],
  scope: InspectionScope = "full",
): Promise<{ inspections: InspectedServer[]; unreachable: UnreachableServer[] }> {
  const first = await Promise.all(
    machines.map(async (machine) => ({ machine, facts: await inspectServer(fleet, machine, undefined, scope) })),
  );
  const inspections: InspectedServer[] = first.flatMap(({ machine, facts }) =>
    typeof facts === "string" ? [] : [{ machine, facts }],
  );
  const unreachable: UnreachableServer[] = [];
  const failures = new Map(
    first.flatMap(({ machine, facts }) => (typeof facts === "string" ? [[machine.name, facts] as const] : [])),
  );
  const other = inspections.find(({ machine }) => machine.role === "load-balancer")?.machine.name;
  await Promise.all(
    machines
      .filter(({ name }) => failures.has(name))
      .map(async (machine) => {
        const { name } = machine;
        const reason = failures.get(name)!;
        const jump = fleet.getJumpHost(name);
        if (jump === undefined || !failures.has(jump)) return unreachable.push({ name, reason });
        if (other === undefined) return unreachable.push({ name, reason, jump });
        const facts = await inspectServer(fleet, machine, other, scope);
        if (typeof facts !== "string") return inspections.push({ machine, facts });
        return unreachable.push({ name, reason: `${facts} (tried through ${other}, because ${jump} is unreachable)` });
      }),
  );
  return { inspections, unreachable };
}

/**
 * Inspects a server in one SSH round trip. Returns its facts, or an error message.
 *
 * @param jumpHost the load balancer to use as the jump host instead of the usual one
 */
export async function inspectServer(
  fleet: Fleet,
  machine: DeployedMachine,
  jumpHost?: string,
  scope: InspectionScope = "full",
): Promise<MachineFacts | string> {
  const inspect = async (): Promise<ExecResult & { before: number; after: number }> => {
    const before = Date.now() / 1000;
    const route = jumpHost === undefined ? {} : { jumpHost };
    const result = await fleet.run(machine.name, "sh", {
      input: buildInspectionScript(machine, scope),
      seconds:
        machine.role === "storage" || hasSharedFolders(machine)
          ? STORAGE_INSPECTION_TIMEOUT_SECONDS
          : Math.max(INSPECTION_TIMEOUT_SECONDS, parseSshTimeout(process.env["HA_CLUSTER_SSH_TIMEOUT"])),
      ...route,
    });
    return { ...result, before, after: Date.now() / 1000 };
  };
  let attempt = await inspect();
  // Retry once, because a busy jump host may time out when all connections open at the same time.
  if (attempt.code === SSH_FAILURE_EXIT_CODE) attempt = await inspect();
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
    const sum = createHash("sha256").update(text).digest("hex");
    return `${sum} ${part === "secrets" || hasSecrets ? "secret" : "shown"} ${path}`;
  });
  const units = listDaemons(machine).map(({ unit }) => unit);
  const engine = detectDeployedDatabaseEngine(machine.files)?.name;
  const roleScript = join(SERVER_SCRIPTS_FOLDER, "inspect", `${machine.role}.sh`);
  return [
    `show_addresses() { ${SHOW_ADDRESSES_COMMAND}; }`,
    `status_lines() { ${STATUS_LINE_FILTER}; }`,
    `ASK_PL_SOURCE=${quoteForShell(readScript(join(SERVER_SCRIPTS_FOLDER, "push", "ask.pl")))}`,
    `export STATUS_ONLY=${scope === "status" ? "yes" : ""}`,
    `SYSCTLS=${quoteForShell([...getDeployedSysctls(machine).keys()].join(" "))}`,
    `UNITS=${quoteForShell(units.join(" "))}`,
    `PACKAGES=${quoteForShell(listVersionCheckedPackages(machine).join(" "))}`,
    `NFS_MOUNT_POINT=${hasSharedFolders(machine) ? SHARED_MOUNT_POINT : ""}`,
    `EXPECTED_FILES=${quoteForShell(wanted.join("\n"))}`,
    `DATABASE_INSPECT_SCRIPT=${quoteForShell(engine === undefined ? "" : readScript(onDemandScriptPath(engine, "inspect.sh")))}`,
    readScript(join(SERVER_SCRIPTS_FOLDER, "inspect", "inspect.sh")),
    existsSync(roleScript) ? readScript(roleScript) : "",
    "print_sections\n",
  ].join("\n");
}
