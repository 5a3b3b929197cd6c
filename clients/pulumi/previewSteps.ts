import { REFUSAL_WARNING_PREFIX } from "../../core/diff/checkOverwrite.ts";
import type { Stack } from "./stack.ts";
import type { StateResource } from "../../core/state/resources.ts";

/** One resource step from `pulumi preview --json` or `pulumi refresh --preview-only --json`. */
export interface PreviewStep {
  op: string;
  urn: string;
  diffReasons?: string[];
  oldState?: Pick<StateResource, "type" | "inputs" | "outputs">;
  newState?: Pick<StateResource, "type" | "inputs" | "outputs">;
}

/** Lists how these resources differ between the cloud and the Pulumi state, using a read-only refresh preview. */
export async function readDrift(stack: Stack, urns: readonly string[]): Promise<PreviewStep[]> {
  if (urns.length === 0) return [];
  return readPreviewSteps(stack, ["refresh", "--preview-only", ...urns.map((urn) => `--target=${urn}`)]);
}

/** Lists the undeployed changes in the stack file or the program. */
export function readPendingChanges(stack: Stack): Promise<PreviewStep[]> {
  return readPreviewSteps(stack, ["preview"]);
}

/**
 * Previews `pulumi up` with the given arguments.
 *
 * @throws if `up` would be refused, which a preview only reports as a warning
 */
export function previewUp(stack: Stack, options: readonly string[], env: NodeJS.ProcessEnv): Promise<PreviewStep[]> {
  return readPreviewSteps(stack, ["preview", ...options], env, [REFUSAL_WARNING_PREFIX]);
}

/**
 * Runs a Pulumi command and returns the steps that change something.
 *
 * @param fatalMarkers text that turns a diagnostic into an error, whatever its severity
 */
async function readPreviewSteps(
  stack: Stack,
  command: string[],
  env = stack.env,
  fatalMarkers: string[] = [],
): Promise<PreviewStep[]> {
  const { name, configFile } = stack.options;
  const file = configFile === undefined ? [] : ["--config-file", configFile];
  const { code, stdout, stderr } = await stack.pulumi([...command, "--json", "--stack", name, ...file], { env });
  let parsed: { steps?: PreviewStep[]; diagnostics?: { message: string; severity: string }[] };
  try {
    parsed = JSON.parse(stdout) as typeof parsed;
  } catch {
    throw new Error(joinLastLines(stderr || stdout));
  }
  if (code !== 0) {
    const errors = (parsed.diagnostics ?? []).filter(({ severity }) => severity === "error");
    throw new Error(joinLastLines(errors.map(({ message }) => message).join("\n") || stderr));
  }
  const refused = (parsed.diagnostics ?? []).find(({ message }) =>
    fatalMarkers.some((marker) => message.includes(marker)),
  );
  if (refused) throw new Error(refused.message.trim());
  return (parsed.steps ?? []).filter(({ op }) => op !== "same" && op !== "refresh" && op !== "read");
}

function joinLastLines(text: string): string {
  return text.trim().split("\n").slice(-3).join(" ");
}
