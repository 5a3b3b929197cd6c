import assert from "node:assert/strict";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { until } from "../../../clients/process/poll.ts";
import { readInventory, type ListedNovaServer } from "../../../commands/recover/inventory.ts";
import { RESOURCE_MATCHERS } from "../../../commands/recover/match.ts";
import { CloudSession, resolveCloudAccess } from "../../../clients/openstack/session.ts";
import { getUrnType } from "../../../core/state/resources.ts";
import { readStateResources } from "./deployedResources.ts";
import { filterRunningPids, listChildPids, findEnginePid } from "./engine.ts";
import { runCli } from "./support.ts";

export interface RunInterruption {
  /** Matches the output line at which the run is interrupted. */
  at: RegExp;
  /** A further condition to wait for. Pulumi prints the line before it records the pending operation. */
  once?: () => Promise<boolean>;
}

/** Runs `pulumi up`, and kills its engine with SIGKILL. Returns when the providers have exited too. */
export async function interruptUp(stack: Stack, { at, once }: RunInterruption): Promise<void> {
  const kill = async (): Promise<number[]> => {
    const engine = findEnginePid(stack.options.state!, stack.options.name) ?? assert.fail("no engine holds the lock");
    const providers = await listChildPids([engine], "pulumi-resource-");
    if (once) await until("the condition for the interruption", once, Boolean, { intervalMs: 100 });
    process.kill(engine, "SIGKILL");
    return providers;
  };
  let killed: Promise<number[]> | undefined;
  const echo = (text: string): void => {
    // The catch avoids an unhandled rejection. The error is thrown below, after the run has ended.
    if (!killed && at.test(text)) (killed = kill()).catch(() => undefined);
  };
  const { code, stdout } = await stack.pulumi(["up", "--yes", "--skip-preview", ...stack.stackArguments()], { echo });
  const providers = await (killed ?? assert.fail(`the run never printed ${String(at)}:\n${stdout}`));
  assert.notEqual(code, 0);
  await until(
    "Pulumi's providers to exit",
    () => filterRunningPids(providers),
    (left) => left.length === 0,
    { seconds: 300 },
  );
}

/** Runs `ha-cluster recover run`, which must succeed, and returns its output. */
export async function recoverRun(stack: Stack): Promise<string> {
  const { code, stdout, stderr } = await runCli("recover", stack, "run");
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** Interrupts `up` and recovers the state. Returns the output of a preview in between, and of the recovery. */
export async function interruptAndRecover(stack: Stack, interruption: RunInterruption): Promise<string> {
  await interruptUp(stack, interruption);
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
