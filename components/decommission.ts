import type * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change";
import type { Context } from "./context";
import { login } from "./login";
import type { Door } from "./machines/machine";
import { farewell } from "./oneTimeCommands";
import type { PlannedServer } from "../core/plan/plan";
import { datacenterOf } from "../core/diff/checks/departures";
import { storeName } from "../core/tiers/store/stores";
import type { DeployedServer } from "../core/diff/deployed";
import type { Pair } from "../core/diff/matched";

/**
 * What has to be done before this server is touched: that it lets the stack file's user in, and its farewell, if one is due
 * or was made before.
 */
export function beforeStop(
  { id, role }: PlannedServer,
  door: Door,
  context: Context,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource[] {
  const { farewells, resized, replaced, kept } = context.change;
  const letIn = login(id, door, context, opts, gate);
  const why = farewells[id];
  const is = ({ planned }: Pair): boolean => planned.id === id;
  if (why !== undefined)
    return [
      farewell(id, { role, door, words: why, due: [...resized, ...replaced].some(is) }, opts, [...gate, ...letIn]),
    ];
  // What the refresh of this very run finds out may stop it as well: at least not together with others.
  return kept.some(is) ? [...gate, ...letIn] : letIn;
}

/** A door to a server that stands, before anything of it is changed. */
export type StandingDoor = (standing: DeployedServer, way: Pick<Door, "host" | "jump">) => Door;

/**
 * Has the load balancers, databases and stores' servers that leave for good stop serving, before the others forget them: Pulumi deletes them
 * only after it has changed all others, and a load balancer that nobody sends adverts to takes the VIPs. Who is lost is deleted as it is:
 * by then the other databases have proved that they do without it.
 */
export function leave(
  {
    leaving: all,
    away,
    farewells,
    forgotten,
    kept,
  }: Pick<Change, "leaving" | "away" | "farewells" | "forgotten" | "kept">,
  door: StandingDoor,
  opts: { parent: pulumi.Resource },
): pulumi.Resource[] {
  const reached = (each: DeployedServer): boolean =>
    each.role === "load-balancer" && each.pushed && each.way !== undefined;
  const leaving = all.filter(({ id }) => !away.includes(id));
  const balancers = leaving.filter(reached);
  // Of a store that leaves as a whole nobody is left to take over.
  const hasPeers = (each: DeployedServer): boolean =>
    each.role === "store" && kept.some(({ planned }) => planned.role === "store" && planned.store === storeName(each));
  const behind = leaving.filter(
    (each) => each.pushed && (each.role === "database" || each.role === "witness" || hasPeers(each)),
  );
  const others = kept.map(({ standing }) => standing).filter(reached);
  const doors = new Map([...balancers, ...others].map((each) => [each.id, door(each, { host: each.way! })]));
  const gone: pulumi.Resource[] = [];
  const say = ({ id, role }: DeployedServer, way: Door): void => {
    const due = !forgotten.includes(id);
    gone.push(farewell(id, { role, door: way, words: farewells[id]!, due }, opts, gone.slice(-1)));
  };
  for (const each of behind) {
    const jump = doors.get(`lb-${datacenterOf(each.id)}`) ?? [...doors.values()][0];
    if (jump) say(each, door(each, { host: each.addresses.internal![0]!, jump }));
  }
  for (const each of balancers) say(each, doors.get(each.id)!);
  return gone;
}
