import assert from "node:assert/strict";
import { once as event } from "node:events";
import { watch } from "node:fs";
import { join } from "node:path";
import { exec } from "../../clients/exec";
import type { Stack } from "../../clients/pulumi/stack";
import { until } from "../../clients/poll";
import { readInventory, type InventoryServer } from "../../operations/recover/inventory";
import { RESOURCE_MATCHERS } from "../../operations/recover/match";
import { CloudSession, resolveCloudAccess } from "../../clients/openstack/session";
import { getUrnType } from "../../clients/pulumi/resources";
import { resources } from "./deployedResources";
import { alive, childrenOf, engineOf } from "./engine";
import { verb, watchedVerb } from "./support";

export interface Cut {
  /** The line of what a run prints at which it is cut. */
  at: RegExp;
  /** The how manyeth such line; the first unless given. */
  nth?: number;
  /** What has to be true by then; the line alone comes before the engine has noted what it begins. */
  once?: () => Promise<boolean>;
  signal: NodeJS.Signals;
  /** Whom it hits: the engine, as from a terminal, a plugin of it, the program, or the verb that runs it. */
  whom: "engine" | "openstack" | "command" | "program" | "verb";
}

/** A command of pulumi, or of a verb of ours that runs one with `up`: the machine that it makes anew. */
export type Command = "up" | "destroy" | { replace: string };

/**
 * Runs it, and has a signal hit it in the middle. Comes back when nothing of it is at work any more.
 *
 * @returns its exit code, which is 0 also where INT or TERM stop Pulumi among deletes; undefined where that line never came
 */
export async function cutShort(stack: Stack, command: Command, cut: Cut): Promise<number | undefined> {
  const { name, state, configFile } = stack.options;
  let [printed, lines, hit] = ["", 0, undefined as Promise<number[]> | undefined];
  const echo = (text: string): void => {
    printed += text;
    lines += text.split("\n").filter((line) => cut.at.test(line)).length;
    if (hit !== undefined || lines < (cut.nth ?? 1)) return;
    hit = strike(state!, name, cut);
    // What goes wrong with it is told when the run has ended, which nothing else would wait for.
    hit.catch(() => undefined);
  };
  const file = configFile === undefined ? [] : ["--config-file", configFile];
  const { code } =
    typeof command === "string"
      ? await stack.pulumi([command, "--yes", "--skip-preview", "--stack", name, ...file], { echo })
      : await watchedVerb("replace", stack, ["--yes", command.replace], echo);
  if (hit === undefined) {
    assert.equal(code, 0, printed);
    return undefined;
  }
  const processes = await hit;
  await until(
    "engine and plugins to end",
    () => alive(processes),
    (left) => left.length === 0,
    { seconds: 300 },
  );
  return code;
}

/** Pulumi's hosts of the program's language, of all runs that were cut. They hold nothing; the vendor's ask for their engine every five minutes. */
const hosts: number[] = [];

export async function hostsEnd(): Promise<void> {
  await until(
    "the language's hosts to end",
    // By now other processes may have their numbers.
    async () =>
      (await exec("ps", ["-o", "pid=,args=", "-p", hosts.join(",")])).stdout.match(/.*pulumi-language-nodejs/g) ?? [],
    (left) => left.length === 0,
    { seconds: 360, every: 1000 },
  );
}

/** @returns the processes that have to be gone at once */
async function strike(state: string, stack: string, { once, signal, whom }: Cut): Promise<number[]> {
  const engine = engineOf(state, stack);
  if (engine === undefined) throw new Error("no engine holds the lock");
  const [openstack, command, language, verbs] = await Promise.all([
    childrenOf([engine], "pulumi-resource-openstack"),
    childrenOf([engine], "pulumi-resource-command"),
    childrenOf([engine], "pulumi-language-nodejs"),
    childrenOf([process.pid], "replace.ts"),
  ]);
  hosts.push(...language);
  const program = language.length > 0 ? await childrenOf(language) : [];
  const hit = { engine: [engine], openstack, command, program, verb: verbs }[whom];
  if (hit.length === 0) throw new Error(`there is no ${whom}`);
  if (once) await until("the moment to cut it", once, Boolean, { every: 100 });
  for (const each of hit) process.kill(each, signal);
  return [engine, ...openstack, ...command];
}

/** What docs/recover.md says comes next; what it printed. */
export async function recovered(stack: Stack): Promise<string> {
  const { code, stdout, stderr } = await verb("recover", stack, "run");
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** An `up` is cut, and the state knows again what the cloud has; what preview and recovery said. */
export async function cutAndRecovered(stack: Stack, cut: Cut): Promise<string> {
  assert.notEqual((await cutShort(stack, "up", cut)) ?? 0, 0, `nothing was cut at ${cut.at}`);
  const { stdout } = await stack.preview();
  const said = await recovered(stack);
  await everythingIsKnown(stack);
  return stdout + said;
}

function openedFor({ options }: Stack): Promise<CloudSession> {
  return CloudSession.open(resolveCloudAccess({}, { ...process.env, ...options.environment }));
}

/** Whether Nova has begun to make a server. */
export async function isBegun(stack: Stack, name: string): Promise<boolean> {
  return (await taskOf(stack, name)) !== undefined;
}

/** Whether Nova was told to delete a server, and is at it or done. */
export async function isLeaving(stack: Stack, name: string): Promise<boolean> {
  const task = await taskOf(stack, name);
  return task === undefined || task === "deleting";
}

/** What Nova does with a server just now: null for nothing; undefined for one that is not there. */
async function taskOf(stack: Stack, name: string): Promise<string | null | undefined> {
  const session = await openedFor(stack);
  const { servers } = await session.read<{ servers: InventoryServer[] }>("compute", `servers/detail?name=^${name}$`);
  return servers.map((each) => each["OS-EXT-STS:task_state"] ?? null)[0];
}

/** The moment at which the engine writes the state, which it does after each step. */
export async function isWriting({ options }: Stack): Promise<boolean> {
  const watcher = watch(join(options.state!, ".pulumi", "stacks", "ha-cluster"));
  try {
    await event(watcher, "change", { signal: AbortSignal.timeout(10_000) });
    return true;
  } finally {
    watcher.close();
  }
}

/** Everything in the cloud is known to the state, and the other way round. */
export async function everythingIsKnown(stack: Stack): Promise<void> {
  const cloud = await readInventory(await openedFor(stack));
  const groups = cloud.groups.filter(({ name }) => name !== "default").map(({ id }) => id);
  const has = {
    ...cloud,
    networks: cloud.networks.filter(({ name }) => name !== "external"),
    subnets: cloud.subnets.filter(({ name }) => !name.startsWith("external-")),
    groups: cloud.groups.filter(({ id }) => groups.includes(id)),
    // A group of Neutron's has two rules from the start.
    rules: cloud.rules.filter((each) => groups.includes(each.security_group_id) && each.direction === "ingress"),
  };
  // Of key pairs nobody sees all.
  const ids = Object.values(RESOURCE_MATCHERS).flatMap((kind) => kind.ids(has) ?? []);
  const known = [...(await resources(stack)).values()]
    // What is between its delete and its create has the id of the old one.
    .filter(
      (each) => RESOURCE_MATCHERS[getUrnType(each.urn)]?.ids(has) !== undefined && each.pendingReplacement !== true,
    )
    .map(({ id }) => id);
  assert.deepEqual(
    {
      unknown: ids.filter((id) => !known.includes(id)),
      gone: known.filter((id) => id === undefined || !ids.includes(id)),
    },
    { unknown: [], gone: [] },
  );
}
