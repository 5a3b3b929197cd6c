import type { Result } from "../operate/exec";
import { until } from "../operate/poll";
import { type Drained, isUp, type Rotation, rotationOf } from "./seen";
import { answered, command, drainedBy, noteOf, openAt, type Seen, why } from "./words";

/** All load balancers, and how each is asked: with the words of node/balancer/rotation.sh. */
export interface Hands {
  balancers: readonly string[];
  ask: (balancer: string, words: string) => Promise<Result>;
  say: (text: string) => void;
  /** Ends a wait, never a change that was begun. */
  signal: AbortSignal;
}

interface Way {
  /** How long it waits for connections to end. */
  seconds: number;
  /** Whether it goes though nobody is left who could answer. */
  force: boolean;
}

/** `rotation.sh drain` found that no other server is up. */
const LAST = 3;

/** What a shell says of a script that is not there: an earlier release made these machines what they are. */
const MISSING = 127;

export async function look({ balancers, ask }: Pick<Hands, "balancers" | "ask">): Promise<Seen> {
  return new Map(
    await Promise.all(balancers.map(async (name) => [name, rotationIn(await ask(name, "show"))] as const)),
  );
}

/** Of a load balancer; a text says why there is none. */
function rotationIn(result: Result): Rotation | string {
  if (result.code !== 0) return reason(result);
  try {
    return rotationOf(result.stdout);
  } catch (error) {
    return (error as Error).message;
  }
}

function reason({ code, stderr }: Result): string {
  if (code === MISSING) return "it has no script for that yet: pulumi up brings it";
  return stderr.trim().split("\n").at(-1) || `ssh ended with ${code}`;
}

/**
 * Has every load balancer send these servers nothing new, then waits until nobody is connected to them any more.
 *
 * @returns whether all of that came about
 */
export async function drain(wishes: readonly Drained[], { seconds, force }: Way, hands: Hands): Promise<boolean> {
  const before = await look(hands);
  const servers = wishes.map(({ server }) => server);
  const names = servers.join(", ");
  const last = force ? [] : lastOf(before, servers);
  if (last.length > 0) {
    hands.say(`${names}: still in rotation, as nobody else would answer:\n${last.join("\n")}`);
    hands.say(WITHOUT);
    return false;
  }
  const untold = new Map<string, string>();
  for (const [index, wish] of wishes.entries()) {
    if (await tellInTurn(wish, force, { before, untold }, hands)) continue;
    if (index > 0) hands.say(stays(servers.slice(0, index)));
    return false;
  }
  for (const [name, why] of untold) hands.say(`${name}: ${why}`);
  const told = hands.balancers.filter((name) => !untold.has(name));
  if (told.length === 0) {
    hands.say(`${names}: no load balancer took that; ${command("status")} shows how it stands`);
    return false;
  }
  hands.say(`${names}: no new requests from ${told.join(", ")}; waits up to ${seconds} s for those under way`);
  const ended = await waitForEnd(servers, seconds, hands);
  for (const line of alone(before, servers)) hands.say(line);
  if (untold.size > 0)
    hands.say(
      `Those that were not told send requests there whenever they are active: mend that, then again ${command("drain", ...servers)}`,
    );
  hands.say(stays(servers));
  return ended && untold.size === 0;
}

function stays(servers: readonly string[]): string {
  return `${servers.join(", ")}: drained, whatever restarts, until ${command("ready", ...servers)}`;
}

const WITHOUT = `${command("status")} shows why the others are not up; --force drains all the same.`;

/** Backends that would have no server left that is up. */
function lastOf(seen: Seen, servers: readonly string[]): string[] {
  return answered(seen).flatMap(([name, { places }]) => {
    const up = places.filter(isUp);
    const backends = new Set(up.filter(({ server }) => servers.includes(server)).map(({ backend }) => backend));
    for (const { backend, server } of up) if (!servers.includes(server)) backends.delete(backend);
    return backends.size === 0 ? [] : `${name}: no other server is up for ${[...backends].join(" ")}`;
  });
}

/**
 * One load balancer after the other, so that two operators can't each take the last but one.
 *
 * @param untold gets who could not be told, and why
 * @returns whether none refused; else it is as before
 */
async function tellInTurn(
  wish: Drained,
  force: boolean,
  { before, untold }: { before: Seen; untold: Map<string, string> },
  hands: Hands,
): Promise<boolean> {
  const { server } = wish;
  const noted = noteOf(before, server);
  const { since, who, machine } = noted?.machine === wish.machine ? noted : wish;
  const words = `drain ${server} ${since} ${who} ${machine}${force ? " force" : ""}`;
  const told: string[] = [];
  for (const name of hands.balancers) {
    const result = await hands.ask(name, words);
    if (result.code === LAST) {
      const back = told.filter((each) => !knows(before, each, server));
      const left = await tell(back, `ready ${server}`, hands);
      hands.say(`${server}: still in rotation, as nobody else would answer:\n${name}: ${reason(result)}`);
      hands.say(WITHOUT);
      for (const [each, why] of left)
        hands.say(`${each}: ${why}: it is drained there; ${command("ready", server)} takes it back`);
      return false;
    }
    if (result.code === 0) told.push(name);
    else untold.set(name, reason(result));
  }
  return true;
}

function knows(seen: Seen, balancer: string, server: string): boolean {
  const rotation = seen.get(balancer);
  return typeof rotation === "object" && rotation.drained.some((each) => each.server === server);
}

/** @returns who was not told, and why */
async function tell(balancers: readonly string[], words: string, { ask }: Hands): Promise<[string, string][]> {
  const results = await Promise.all(balancers.map(async (name) => ({ name, result: await ask(name, words) })));
  return results.flatMap(({ name, result }) => (result.code === 0 ? [] : [[name, reason(result)]]));
}

async function waitForEnd(servers: readonly string[], seconds: number, hands: Hands): Promise<boolean> {
  const left = await settle(hands, seconds, (seen) => servers.flatMap((server) => connected(seen, server)));
  if (left.length === 0) hands.say(`${servers.join(", ")}: nobody is connected any more`);
  else hands.say(`${left.join("\n")}\nThey go on; whoever stops the server cuts them. The same command waits again.`);
  return left.length === 0;
}

function connected(seen: Seen, server: string): string[] {
  const open = answered(seen).map(([name, rotation]) => ({ name, count: openAt(rotation, server) }));
  const ways = open.filter(({ count }) => count > 0).map(({ name, count }) => `${count} by way of ${name}`);
  return ways.length === 0 ? [] : [`${server}: still connected: ${ways.join(", ")}`];
}

/** Who is the only one from now on: what restarts it leaves nobody. */
function alone(seen: Seen, servers: readonly string[]): string[] {
  const others = answered(seen).flatMap(([, { places }]) => {
    const backends = new Set(places.filter(({ server }) => servers.includes(server)).map(({ backend }) => backend));
    return [...backends].flatMap((backend) => {
      const up = places.filter((each) => each.backend === backend && !servers.includes(each.server) && isUp(each));
      return up.length === 1 ? up[0]!.server : [];
    });
  });
  return [...new Set(others)].map(
    (name) =>
      `${name} alone answers now: no pulumi up or npm run release before others are back, as they may restart it`,
  );
}

/**
 * Has every load balancer send them requests again, and waits until the checks of all find them well.
 *
 * @returns whether they do
 */
export async function ready(servers: readonly string[], seconds: number, hands: Hands): Promise<boolean> {
  const untold = new Map<string, string>();
  for (const server of servers)
    for (const [name, why] of await tell(hands.balancers, `ready ${server}`, hands)) untold.set(name, why);
  for (const [name, why] of untold)
    hands.say(`${name}: ${why}: who was drained there still is; mend that, then again ${command("ready", ...servers)}`);
  if (untold.size === hands.balancers.length) return false;
  const left = await settle(hands, seconds, (seen) => servers.flatMap((server) => why(seen, server)));
  if (left.length === 0) hands.say(`${servers.join(", ")}: up for every load balancer that was asked`);
  else hands.say(`${left.join("\n")}\nRequests come as soon as checks find it well.`);
  return left.length === 0 && untold.size === 0;
}

/** What is left when nothing is, the time is up, or the operator has had enough. */
async function settle(hands: Hands, seconds: number, leftOf: (seen: Seen) => string[]): Promise<string[]> {
  let left: string[] = [];
  await until(
    "it to settle",
    async () => (left = leftOf(await look(hands))),
    () => left.length === 0 || hands.signal.aborted,
    { seconds, every: 500 },
  ).catch(() => undefined);
  return left;
}

/** Whoever drained a server: what load balancers know of each other's wishes, by the server's name. */
export function wishes(seen: Seen): Drained[] {
  return [...new Map(answered(seen).flatMap(([, { drained }]) => drained.map((each) => [each.server, each]))).values()];
}

/** After a server was made anew: a load balancer learns who is drained, another server is in rotation again. */
export async function madeAnew({ name, role }: { name: string; role: string }, hands: Hands): Promise<void> {
  const all = wishes(await look(hands));
  if (role === "load-balancer")
    for (const { server, since, who, machine } of all) {
      const [untold] = await tell([name], `drain ${server} ${since} ${who} ${machine} force`, hands);
      hands.say(`${name}: ${untold?.[1] ?? `${server} is ${drainedBy({ since, who })}, there too`}`);
    }
  const former = all.find(({ server }) => server === name);
  if (former === undefined) return;
  hands.say(`${name} was ${drainedBy(former)}; the new one gets requests`);
  for (const [each, why] of await tell(hands.balancers, `ready ${name}`, hands)) hands.say(`${each}: ${why}`);
}
