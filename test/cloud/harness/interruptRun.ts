import assert from "node:assert/strict";
import { once as event } from "node:events";
import { watch } from "node:fs";
import { join } from "node:path";
import { exec } from "../../../clients/process/exec.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { until } from "../../../clients/process/poll.ts";
import { readInventory, type ListedNovaServer } from "../../../commands/recover/inventory.ts";
import { RESOURCE_MATCHERS } from "../../../commands/recover/match.ts";
import { CloudSession, resolveCloudAccess } from "../../../clients/openstack/session.ts";
import { getUrnType } from "../../../core/state/resources.ts";
import { readStateResources } from "./deployedResources.ts";
import { filterRunningPids, listChildPids, findEnginePid } from "./engine.ts";
import { runCli, runCliStreaming } from "./support.ts";

export interface RunInterruption {
  /** Matches the output line at which the run is interrupted. */
  at: RegExp;
  /** Which matching line triggers the interruption. Default: 1. */
  nth?: number;
  /** A further condition to wait for. Pulumi prints the line before it records the pending operation. */
  once?: () => Promise<boolean>;
  signal: NodeJS.Signals;
  /** The process that gets the signal: the Pulumi engine, a provider plugin, the program, or `ha-cluster`. */
  whom: "engine" | "openstack" | "command" | "program" | "cli";
}

/** A Pulumi command, or `ha-cluster replace` with the ID of a server. */
export type InterruptibleCommand = "up" | "destroy" | { replace: string };

/**
 * Runs a command and interrupts it with a signal. Returns when the engine and its providers have exited.
 *
 * @returns the exit code, or undefined if the trigger line never appeared. Pulumi also exits with 0 if SIGINT or
 * SIGTERM stops it while it deletes resources.
 */
export async function interruptRun(
  stack: Stack,
  command: InterruptibleCommand,
  interruption: RunInterruption,
): Promise<number | undefined> {
  const { name, state, configFile } = stack.options;
  let [printed, lines, pids] = ["", 0, undefined as Promise<number[]> | undefined];
  const echo = (text: string): void => {
    printed += text;
    lines += text.split("\n").filter((line) => interruption.at.test(line)).length;
    if (pids !== undefined || lines < (interruption.nth ?? 1)) return;
    pids = sendSignal(state!, name, interruption);
    // Avoid an unhandled rejection. The error is thrown below, after the run has ended.
    pids.catch(() => undefined);
  };
  const file = configFile === undefined ? [] : ["--config-file", configFile];
  const { code } =
    typeof command === "string"
      ? await stack.pulumi([command, "--yes", "--skip-preview", "--stack", name, ...file], { echo })
      : await runCliStreaming("replace", stack, ["--yes", command.replace], echo);
  if (pids === undefined) {
    assert.equal(code, 0, printed);
    return undefined;
  }
  const processes = await pids;
  await until(
    "the Pulumi engine and its plugins to exit",
    () => filterRunningPids(processes),
    (left) => left.length === 0,
    { seconds: 300 },
  );
  return code;
}

/**
 * The Pulumi language hosts of all interrupted runs. They hold no lock, but the official build checks only every five
 * minutes whether its engine is still running.
 */
const languageHostPids: number[] = [];

export async function waitForLanguageHostsToExit(): Promise<void> {
  await until(
    "the Pulumi language hosts to exit",
    // Check the command line too, because the process IDs may have been reused.
    async () =>
      (await exec("ps", ["-o", "pid=,args=", "-p", languageHostPids.join(",")])).stdout.match(
        /.*pulumi-language-nodejs/g,
      ) ?? [],
    (left) => left.length === 0,
    { seconds: 360, intervalMs: 1000 },
  );
}

/** Sends the signal, and returns the IDs of the processes that must exit before the next run. */
async function sendSignal(state: string, stack: string, { once, signal, whom }: RunInterruption): Promise<number[]> {
  const engine = findEnginePid(state, stack);
  if (engine === undefined) throw new Error("no engine holds the lock");
  const [openstack, command, language, cliPids] = await Promise.all([
    listChildPids([engine], "pulumi-resource-openstack"),
    listChildPids([engine], "pulumi-resource-command"),
    listChildPids([engine], "pulumi-language-nodejs"),
    listChildPids([process.pid], "commands/bin.js replace"),
  ]);
  languageHostPids.push(...language);
  const program = language.length > 0 ? await listChildPids(language) : [];
  const pids = { engine: [engine], openstack, command, program, cli: cliPids }[whom];
  if (pids.length === 0) throw new Error(`cannot interrupt the run: no ${whom} process is running`);
  if (once) await until("the condition for the interruption", once, Boolean, { intervalMs: 100 });
  for (const each of pids) process.kill(each, signal);
  return [engine, ...openstack, ...command];
}

/** Runs `ha-cluster recover run`, which must succeed, and returns its output. */
export async function recoverRun(stack: Stack): Promise<string> {
  const { code, stdout, stderr } = await runCli("recover", stack, "run");
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** Interrupts `up` and recovers the state. Returns the output of a preview in between, and of the recovery. */
export async function interruptAndRecover(stack: Stack, interruption: RunInterruption): Promise<string> {
  assert.notEqual(
    (await interruptRun(stack, "up", interruption)) ?? 0,
    0,
    `the run was not interrupted at ${interruption.at}`,
  );
  const { stdout } = await stack.preview();
  const recoveryOutput = await recoverRun(stack);
  await assertStateMatchesCloud(stack);
  return stdout + recoveryOutput;
}

function openCloudSession({ options }: Stack): Promise<CloudSession> {
  return CloudSession.open(resolveCloudAccess({}, { ...process.env, ...options.environment }));
}

/** Whether Nova lists the server, which may still be building. */
export async function serverExists(stack: Stack, name: string): Promise<boolean> {
  return (await readTaskState(stack, name)) !== undefined;
}

/** Whether Nova is deleting the server or has deleted it. */
export async function isServerDeleting(stack: Stack, name: string): Promise<boolean> {
  const task = await readTaskState(stack, name);
  return task === undefined || task === "deleting";
}

/** Returns a server's Nova task state: null if it is idle, and undefined if it does not exist. */
async function readTaskState(stack: Stack, name: string): Promise<string | null | undefined> {
  const session = await openCloudSession(stack);
  const { servers } = await session.read<{ servers: ListedNovaServer[] }>("compute", `servers/detail?name=^${name}$`);
  return servers.map((each) => each["OS-EXT-STS:task_state"] ?? null)[0];
}

/** Resolves to true when the engine next writes the state, which it does after each step. */
export async function waitForStateWrite({ options }: Stack): Promise<boolean> {
  const watcher = watch(join(options.state!, ".pulumi", "stacks", "ha-cluster"));
  try {
    await event(watcher, "change", { signal: AbortSignal.timeout(10_000) });
    return true;
  } finally {
    watcher.close();
  }
}

/** Asserts that the state and the cloud contain the same resources. */
export async function assertStateMatchesCloud(stack: Stack): Promise<void> {
  const cloud = await readInventory(await openCloudSession(stack));
  const groups = cloud.groups.filter(({ name }) => name !== "default").map(({ id }) => id);
  const managed = {
    ...cloud,
    networks: cloud.networks.filter(({ name }) => name !== "external"),
    subnets: cloud.subnets.filter(({ name }) => !name.startsWith("external-")),
    groups: cloud.groups.filter(({ id }) => groups.includes(id)),
    // Neutron adds two egress rules to every new security group.
    rules: cloud.rules.filter((each) => groups.includes(each.security_group_id) && each.direction === "ingress"),
  };
  // Key pairs are not compared, because each user sees only their own.
  const ids = Object.values(RESOURCE_MATCHERS).flatMap((kind) => kind.ids(managed) ?? []);
  const known = [...(await readStateResources(stack)).values()]
    // A resource that is pending replacement still has the ID of the deleted one.
    .filter(
      (each) => RESOURCE_MATCHERS[getUrnType(each.urn)]?.ids(managed) !== undefined && each.pendingReplacement !== true,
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
