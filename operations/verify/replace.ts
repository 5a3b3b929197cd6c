import { SWITCHES } from "../../core/base/switches";
import { authorOf } from "../../clients/git";
import type { ExecOptions } from "../../clients/exec";
import { findProjectFolder } from "../../clients/project";
import type { Stack } from "../../clients/pulumi/stack";
import { locksIn } from "../recover/lock";
import { drainedOn } from "./checks/drained";
import { announced, consequences } from "./consequences";
import { type Copy, copiesOf, doubt } from "./databaseCopies";
import { LOST_DATABASES, SERVING } from "./finding";
import { type Deployed, type DeployedMachine, fleetOf } from "../../clients/pulumi/deployed";
import { readPlanned } from "../../clients/pulumi/previewSteps";
import { describeStackMismatch } from "./repair";
import type { Seen, Verdict } from "./verify";
import { datacenterOf } from "../../core/diff/checks/departures";
import { hasOneUp, storeName } from "../../core/tiers/store/stores";
import type { Author } from "../../core/diff/deployed";

/** Longer than farewell.sh may take; see components/remote.ts. */
const FAREWELL_SECONDS = 310;

/** By host name or id. @throws with all names */
export function machineOf(name: string, { machines }: Deployed): DeployedMachine {
  const found = machines.find((each) => each.name === name || each.id === name);
  if (!found) throw new Error(`no server ${name}; there are ${machines.map((each) => each.name).join(", ")}`);
  if (!found.ours || !found.server)
    throw new Error(
      found.ours
        ? `${found.name} is not in the state: pulumi up makes it`
        : `${found.name} was built by somebody else: replace it there, then write its new host key into the stack file`,
    );
  return found;
}

/** Why the others can't do without it now; undefined where they can. Pure. */
export function objection(
  target: DeployedMachine,
  verdict: Verdict,
  { unheard = false }: { unheard?: boolean } = {},
): string | undefined {
  const { deployed, seen, findings } = verdict;
  const [lock] = seen.drift instanceof Error ? locksIn(seen.drift.message) : [];
  if (lock)
    return `${lock.user} on ${lock.host} has had the stack's lock since ${lock.since}: wait for that run's end; if it is gone: npm run recover -- run`;
  // What a run that was cut left undone is done with it: else a server that died in the midst of that could never be replaced.
  const ahead = describeStackMismatch(
    isCut(deployed) ? findings.filter(({ check, severity }) => check !== "stack" || severity !== "warning") : findings,
    "a replacement",
  );
  const port = findings.find(({ where, repair: way }) => where === target.name && way?.kind === "attach");
  if (port !== undefined && !unheard)
    return `${port.what} of ${target.name} is ${port.found}, and it can have it again as it stands: npm run verify -- --repair. If that fails, as its hypervisor is dead: --skip-decommission`;
  if (ahead !== undefined) return ahead;
  const jump = target.role === "load-balancer" ? undefined : jumpOf(target, deployed);
  if (jump !== undefined && !seen.looks.some(({ machine }) => machine.name === jump.name))
    return `${jump.name} is away, by way of which ${target.name} is reached and pushed to: heal or replace that first`;
  if (target.role === "database") {
    const joining = deployed.machines.filter(
      (each) => each.role === "database" && each.name !== target.name && each.server && !each.commands.config,
    );
    if (joining.length > 0 && !unheard)
      return `${joining.map(({ name }) => name).join(", ")} was made anew, and not pushed to since: pulumi up first. If that fails as ${target.name} is lost for good: --skip-decommission`;
    const copies = copiesOf(deployed, seen.looks);
    const [own, others] = [true, false].map((is) => copies.filter(({ name }) => (name === target.name) === is)) as [
      Copy[],
      Copy[],
    ];
    const why = doubt(others);
    if (why !== undefined) return `${why}. ${LOST_DATABASES}`;
    const behind = others.filter(({ synced }) => !synced).map(({ name }) => name);
    const witnessed = seen.looks.some(({ machine, facts }) => machine.role === "witness" && facts.store.length === 0);
    if (others.length === 1 && !witnessed && !unheard && own.some((each) => !each.seen) && writeWithMore(others))
      return `${target.name} runs and can't be told, and ${others[0]!.name} alone is no majority unless it is: bring SSH back first. With --skip-decommission nobody writes until you say whose data go on (docs/recover-a-database.md, "Two datacenters only")`;
    // Of two that are lost one has to go first. One that serves nobody is missed by nobody.
    if (behind.length > 0 && !unheard && own.some((each) => !each.seen) && writeWithMore(others))
      return `${target.name} can't be asked, and the databases that write count one more, without which they may stop. See whether that is ${behind.join(" or ")}, and heal it first; if ${target.name} is off for good: --skip-decommission`;
    return behind.length === 0 || !own.some(({ synced }) => synced)
      ? undefined
      : `${behind.join(", ")} ${behind.length === 1 ? "is" : "are"} not synced: heal that first, then replace ${target.name}`;
  }
  if (target.role === "witness") {
    const behind = copiesOf(deployed, seen.looks).find(({ synced }) => !synced);
    if (behind === undefined || unheard) return undefined;
    return `${behind.name} is not synced, and one database alone is no majority: heal that first. If ${target.name} has no vote anyway: --skip-decommission`;
  }
  // Where a whole group is down, nobody misses it.
  if (target.role === "app-server" && !isAsked(target.name, seen.looks)) return undefined;
  const kind = kindOf(target, deployed);
  const alike = deployed.machines.filter((each) => each.name !== target.name && kindOf(each, deployed) === kind);
  const drained = drainedOn(seen.looks).map(({ server }) => server);
  const faultOf = ({ name, commands }: DeployedMachine): string | undefined => {
    if (commands.config === undefined) return "was never pushed to";
    if (drained.includes(name)) return "is drained";
    if (!seen.looks.some(({ machine }) => machine.name === name)) return "could not be looked at";
    const drift = findings.find(
      (each) =>
        each.where === name &&
        each.severity === "drift" &&
        (SERVING.includes(each.check) || each.repair?.kind === "push-all"),
    );
    if (drift) return `${drift.what}: ${drift.found}`;
    return isAsked(name, seen.looks) ? undefined : "no load balancer finds it up";
  };
  const well = alike.filter((each) => faultOf(each) === undefined);
  const unwell = alike.filter((each) => !well.includes(each));
  const why = unwell.map((each) => `\n    ${each.name}: ${faultOf(each)!}`).join("");
  if (target.role === "store" && well.length > 0 && unwell.length > 0 && !unheard)
    return `${unwell.map(({ name }) => name).join(", ")} is not well, and one server alone is no majority: heal that first. If ${target.name} serves nobody either: --skip-decommission${why}`;
  if (well.length > 0) return undefined;
  if (target.role === "store")
    return `no other server of its store is well: heal one first (npm run verify -- --repair). If all but one are lost for good: docs/${storeName(target)}.md${why}`;
  return `no other ${target.role === "load-balancer" ? "load balancer" : "server of its group"} is well: heal one first (npm run verify -- --repair)${drained.length > 0 ? `, or take back who is drained (npm run server -- status)` : ""}${why}`;
}

/** Whether databases are synced with others than these. */
function writeWithMore(copies: readonly Copy[]): boolean {
  const synced = copies.filter((each) => each.synced);
  return synced.some(({ size }) => size > synced.length);
}

/** Whether a load balancer sends it requests, as far as any has it among its servers. */
function isAsked(name: string, looks: Seen["looks"]): boolean {
  const places = looks
    .flatMap(({ facts }) => facts.backends)
    .filter(({ backend, server }) => server === name && !hasOneUp(backend));
  return places.length === 0 || places.some(({ status }) => /^(UP|no check)/.test(status));
}

/** Servers of one kind stand in for each other: those of a role, of a group. Both a group's name and a datacenter's may have hyphens. */
function kindOf({ id, role }: DeployedMachine, { machines }: Deployed): string {
  if (role === "store") return `store ${storeName({ id })}`;
  if (role !== "app-server") return role;
  const datacenters = machines
    .filter((each) => each.role === "load-balancer")
    .map((each) => each.id.slice("lb-".length));
  // One may end with another's name, as north-east does.
  const own = datacenters.sort((a, b) => b.length - a.length).find((name) => new RegExp(`-${name}-\\d+$`).test(id));
  return own === undefined ? id : id.slice(0, id.lastIndexOf(`-${own}-`));
}

/** The load balancer of its datacenter; beside a witness, the one that it was reached by. */
function jumpOf(
  { id, name, role }: DeployedMachine,
  { machines, reach: { ssh } }: Deployed,
): DeployedMachine | undefined {
  const balancers = machines.filter((each) => each.role === "load-balancer").sort((a, b) => b.id.length - a.id.length);
  const own = balancers.find((each) => {
    const datacenter = each.id.slice("lb-".length);
    return role !== "app-server" ? datacenterOf(id) === datacenter : new RegExp(`-${datacenter}-\\d+$`).test(id);
  });
  return own ?? balancers.find((each) => ssh[each.name] === `ssh ${/ -J (\S+)/.exec(ssh[name] ?? "")?.[1] ?? ""}`);
}

/** What it does, before it is done. */
export async function planned(stack: Stack, target: DeployedMachine, deployed: Deployed): Promise<string[]> {
  const felt = consequences(await readPlanned(stack, options(target), env(stack, target)), deployed);
  const { last } = deployed;
  // What a run was cut in is not to be taken back for it.
  const alone = isCut(deployed) ? ["push", "resize"] : ["push"];
  const others = felt.filter(({ name, does }) => name !== target.name && !alone.includes(does));
  if (others.length > 0) throw new Error(`it would not be alone: ${announced(others, []).join("; ")}`);
  return [
    ...announced(felt, []),
    ...(last && isCut(deployed) ? [`pulumi up ${last.number} did not come to its end, and goes on with it`] : []),
    ...(last &&
    isCut(deployed) &&
    !isAsThen(await authorOf(findProjectFolder(), `Pulumi.${stack.options.name}.yaml`), last.by)
      ? ["stack file or program is another than that run's, and comes too: pulumi preview --diff shows it"]
      : []),
  ];
}

/** Whether the same would be rolled out. */
function isAsThen(now: Author, then: Author): boolean {
  return now.file === then.file && now.commit === then.commit && now.changed !== true && then.changed !== true;
}

function isCut({ last }: Deployed): boolean {
  return last?.ended === false;
}

export interface Steps extends ExecOptions {
  /** Whether it goes as it is, told or not. */
  unheard: boolean;
  say: (text: string) => void;
}

/**
 * The server says farewell if it still can; then one `pulumi up` deletes it, makes it anew and pushes to it.
 *
 * @throws with what failed, and what that leaves
 */
export async function replace(
  stack: Stack,
  target: DeployedMachine,
  { deployed }: Verdict,
  steps: Steps,
): Promise<void> {
  const { say, unheard, ...exec } = steps;
  const told = unheard ? false : await tell(target, deployed, say);
  try {
    await stack.up(options(target), { ...exec, env: env(stack, target) });
  } catch (error) {
    const left = told
      ? `${target.name} has said farewell: if it is still the old one, npm run verify -- --repair has it serve again; if it is gone, pulumi up makes it`
      : `npm run verify says what is there; if it is gone, pulumi up makes it`;
    throw new Error(`${error instanceof Error ? error.message : String(error)}\n${left}`);
  }
}

/** Whether it has said farewell. @throws when it could, and the others can't do without it, or it failed at that */
async function tell(target: DeployedMachine, deployed: Deployed, say: (text: string) => void): Promise<boolean> {
  const fleet = fleetOf(deployed, { ownSession: true });
  try {
    const { code } = await fleet.run(target.name, "test -x /opt/ha-cluster/farewell.sh", { seconds: 20 });
    if (code === 0) {
      say(`${target.name} hands over and stops serving`);
      const farewell = `timeout -k 10 300 /opt/ha-cluster/farewell.sh ${target.role}`;
      const said = await fleet.run(target.name, farewell, { seconds: FAREWELL_SECONDS });
      if (said.code === 0) return true;
      throw new Error(
        `${said.stderr.trim()}\n${target.name} serves as before. If it is too broken to say farewell, and the others do without it: --skip-decommission`,
      );
    }
    say(
      `${target.name} can't be told (${code === 1 ? "its scripts are gone" : "not reached by SSH"}), and goes as it is`,
    );
    return false;
  } finally {
    await fleet.close();
  }
}

function options({ server }: DeployedMachine): string[] {
  return ["--replace", server!.urn];
}

/** Without its name the program would keep it as it is. */
function env(stack: Stack, { name }: DeployedMachine): NodeJS.ProcessEnv {
  return { ...stack.env, [SWITCHES.serversToReplace]: name };
}
