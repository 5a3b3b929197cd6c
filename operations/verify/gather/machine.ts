import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readToRun, visitor } from "../../../core/scripts/readNodeFiles";
import { STATUS_LINES } from "../../../clients/haproxyStats";
import { SHOW_ADDRESSES } from "../../../clients/vipHolders";
import type { Result } from "../../../clients/exec";
import { type Fleet, SSH_FAILED } from "../../../clients/ssh/fleet";
import { deployedEngine } from "../../../core/tiers/database/engines";
import type { Look } from "../checks/vrrp";
import { daemonsOf } from "../checks/daemons";
import { pushedSysctls } from "../checks/network";
import { comparedPackages } from "../checks/system";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import { type MachineFacts, parseFacts } from "./facts";

/** Long enough for a server under load. A server that hangs longer is reported as unreachable. */
const LIMIT_SECONDS = 30;

const NODE = join(__dirname, "..", "..", "..", "core", "scripts");

export interface Unreached {
  name: string;
  reason: string;
  /** The server's usual jump host. Set only if that host and all other load balancers are unreachable. */
  jump?: string;
}

/**
 * Inspects all servers in parallel. Servers whose jump host is unreachable are retried through another load balancer.
 */
export async function lookAtAll(
  fleet: Fleet,
  machines: readonly DeployedMachine[],
): Promise<{ looks: Look[]; unreached: Unreached[] }> {
  const first = await Promise.all(machines.map(async (machine) => ({ machine, facts: await lookAt(fleet, machine) })));
  const looks: Look[] = first.flatMap(({ machine, facts }) => (typeof facts === "string" ? [] : [{ machine, facts }]));
  const unreached: Unreached[] = [];
  const failures = new Map(
    first.flatMap(({ machine, facts }) => (typeof facts === "string" ? [[machine.name, facts] as const] : [])),
  );
  const other = looks.find(({ machine }) => machine.role === "load-balancer")?.machine.name;
  await Promise.all(
    machines
      .filter(({ name }) => failures.has(name))
      .map(async (machine) => {
        const { name } = machine;
        const reason = failures.get(name)!;
        const jump = fleet.jump(name);
        if (jump === undefined || !failures.has(jump)) return unreached.push({ name, reason });
        if (other === undefined) return unreached.push({ name, reason, jump });
        const facts = await lookAt(fleet, machine, other);
        if (typeof facts !== "string") return looks.push({ machine, facts });
        return unreached.push({ name, reason: `${facts} (tried through ${other}, because ${jump} is unreachable)` });
      }),
  );
  return { looks, unreached };
}

/**
 * Inspects a server in one SSH round trip. Returns its facts, or an error message.
 *
 * @param by the load balancer to use as the jump host instead of the usual one
 */
export async function lookAt(fleet: Fleet, machine: DeployedMachine, by?: string): Promise<MachineFacts | string> {
  const inspect = async (): Promise<Result & { before: number; after: number }> => {
    const before = Date.now() / 1000;
    const route = by === undefined ? {} : { by };
    const result = await fleet.run(machine.name, "sh", { input: script(machine), seconds: LIMIT_SECONDS, ...route });
    return { ...result, before, after: Date.now() / 1000 };
  };
  let attempt = await inspect();
  // Retry once, because a busy jump host may time out when all connections open at the same time.
  if (attempt.code === SSH_FAILED) attempt = await inspect();
  const { code, stdout, stderr, before, after } = attempt;
  if (code === 0) {
    try {
      return parseFacts(machine.name, stdout, { before, after });
    } catch (error) {
      return (error as Error).message;
    }
  }
  const lastError = stderr.trim().split("\n").at(-1);
  return lastError === undefined || lastError === "" ? `ssh exited with code ${code}` : lastError;
}

/** Builds the inspection script for a server. It is sent on stdin, so its contents appear on no command line. */
export function script(machine: DeployedMachine): string {
  const wanted = machine.files.map(({ path, text, part }) => {
    const sum = createHash("sha256").update(text).digest("hex");
    return `${sum} ${part === "secrets" ? "secret" : "shown"} ${path}`;
  });
  const units = daemonsOf(machine).map(({ unit }) => unit);
  const engine = deployedEngine(machine.files)?.name;
  const roleScript = join(NODE, "inspect", `${machine.role}.sh`);
  return [
    `show_addresses() { ${SHOW_ADDRESSES}; }`,
    `status_lines() { ${STATUS_LINES}; }`,
    `ASK=${quote(readToRun(join(NODE, "push", "ask.pl")))}`,
    `SYSCTLS=${quote([...pushedSysctls(machine).keys()].join(" "))}`,
    `UNITS=${quote(units.join(" "))}`,
    `PACKAGES=${quote(comparedPackages(machine).join(" "))}`,
    `WANTED=${quote(wanted.join("\n"))}`,
    `LOOK=${quote(engine === undefined ? "" : readToRun(visitor(engine, "look.sh")))}`,
    readToRun(join(NODE, "inspect", "inspect.sh")),
    existsSync(roleScript) ? readToRun(roleScript) : "",
    "sections\n",
  ].join("\n");
}

function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
