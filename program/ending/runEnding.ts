import * as pulumi from "@pulumi/pulumi";
import * as runtimeState from "@pulumi/pulumi/runtime/state.js";
import { canRegisterHooks } from "../../components/context.ts";
import { stopDelayingFailures } from "../../components/groupIsolation.ts";
import { errorMessage } from "../../core/base/format.ts";
import { describeFailedStep } from "./describeFailedStep.ts";
import { hideOutputs, referToResource } from "./hideOutputs.ts";
import { handOverHooks, type HookServer } from "./hookStandIn.ts";

const INTERRUPTION_NOTICE = `The run was interrupted. Pulumi finishes the steps that have begun, and starts no others.
A server whose step shows no error has its new files. If a push fails, its error says whether the server rolled back.
To continue, run: pulumi up`;

interface FailedStep {
  urn: string;
  server: string | undefined;
  text: string;
  isShortened: boolean;
}

const failedSteps: FailedStep[] = [];

export function listFailedServers(): string[] {
  return [...new Set(failedSteps.flatMap(({ server }) => server ?? []))];
}

/**
 * Makes a run end with the cause of its failure, also after Ctrl-C. Pulumi groups the messages by resource and prints
 * the groups in random order, so both the stack's messages and those of the failed step must end with the cause.
 */
export function watchSteps(servers: readonly { id: string; hostname: string }[]): pulumi.ResourceTransformation {
  if (pulumi.runtime.isDryRun() || !canRegisterHooks()) return () => undefined;
  // One server's ID can be the start of another's.
  const longestFirst = servers.toSorted((a, b) => b.id.length - a.id.length);
  const hook = new pulumi.ErrorHook("report-failed-step", async ({ urn, name, errors }) => {
    const server = longestFirst.find(({ id }) => name.startsWith(`${id}-`))?.hostname;
    const step = { urn, server, ...describeFailedStep(name, server, errors[0] ?? "") };
    failedSteps.push(step);
    await endWithError(step.text);
    return false; // no retry
  });
  process.once("SIGINT", () => {
    void leaveRun(pulumi.log.warn(INTERRUPTION_NOTICE)).finally(() => process.kill(process.pid, "SIGINT"));
  });
  // `pulumi destroy` has no program to call, so a hook would replace the error of a failed deletion.
  return ({ type, props, opts }) =>
    type.startsWith("command:remote:") && props["delete"] === undefined
      ? { props, opts: { ...opts, hooks: { ...opts.hooks, onError: [...(opts.hooks?.onError ?? []), hook] } } }
      : undefined;
}

/** Runs a check in a hook, whose error Pulumi would show only among the messages of its resource. */
export function reportingRefusal<Args extends unknown[]>(check: (...args: Args) => Promise<void>): typeof check {
  return (...args) =>
    check(...args).catch(async (error: unknown) => {
      await endWithError(errorMessage(error));
      throw error;
    });
}

async function endWithError(text: string): Promise<void> {
  await pulumi.log.error(text, pulumi.runtime.getStackResource());
  await hideOutputs();
}

/** Prepares for the program to exit while steps may still be running. */
export async function leaveRun(lastMessage: Promise<void>): Promise<void> {
  stopDelayingFailures();
  const { getStore } = runtimeState as unknown as { getStore: () => { callbacks?: { _server: HookServer } } };
  const server = getStore().callbacks?._server;
  await Promise.all([
    lastMessage.then(hideOutputs),
    server && handOverHooks(server, process.env["PULUMI_NODEJS_MONITOR"]!),
  ]);
}

/** Call this once a failed run has nothing left to do. By then, Pulumi has printed the errors of the steps. */
export async function finishFailedRun(): Promise<void> {
  for (const { urn, text, isShortened } of failedSteps)
    if (isShortened) await pulumi.log.error(text, referToResource(urn));
  await hideOutputs();
}
