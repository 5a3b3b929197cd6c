import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { EngineEvent, StepEventMetadata } from "@pulumi/pulumi/automation/index.js";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { PULUMI_UP_TIMEOUT_MS } from "../../clients/pulumi/stack.ts";
import { REFUSAL_WARNING_PREFIX } from "../../core/diff/checkOverwrite.ts";
import { listChangedStepFiles } from "../../core/state/parseStep.ts";
import { getUrnName, REMOTE_COMMAND_TYPE } from "../../core/state/resources.ts";
import { StateIndex } from "../../core/state/StateIndex.ts";
import type { RebootPolicy } from "../patch/facts.ts";
import type { PatchPlanJson } from "../patch/formatPlan.ts";
import type { StackOutcome } from "./collectRows.ts";
import { type FleetMember, quoteFailure } from "./fleetMember.ts";
import type { FleetChange } from "./rollOutInWaves.ts";

export interface MemberPreview extends StackOutcome {
  /** The number of resources for each Pulumi operation, such as `create` or `update`. */
  changes: Record<string, number>;
  /** The IPv6 VIPs after the change. */
  ipv6: string[];
}

/** Deploys each stack's configuration. */
export const pulumiChange: FleetChange<MemberPreview> = {
  preview: previewMember,
  apply: async (member) => {
    await runWithEvents(member, ["up", "--yes", "--skip-preview"], PULUMI_UP_TIMEOUT_MS);
  },
};

async function previewMember(member: FleetMember): Promise<MemberPreview> {
  member.checkCloudLogin();
  const events = await runWithEvents(member, ["preview", "--diff"]);
  const summary = events.find(({ summaryEvent }) => summaryEvent)?.summaryEvent;
  if (!summary) throw new Error(`The preview ended without a summary. Run: pulumi preview --stack ${member.name}`);
  const changes: Record<string, number> = Object.fromEntries(
    Object.entries(summary.resourceChanges ?? {}).filter(([op]) => op !== "same" && op !== "read"),
  );
  const steps = events.flatMap(({ resourcePreEvent }) => resourcePreEvent?.metadata ?? []);
  // Pulumi counts a resource as unchanged if only its protection differs, as after a change of `mayDestroy`.
  for (const { op, old, new: planned } of steps)
    if (op === "same" && old?.protect !== planned?.protect) changes.update = (changes.update ?? 0) + 1;
  // A component reports its old outputs first, and the planned ones at the end.
  const { vips = {} } = new StateIndex(events.flatMap(({ resOutputsEvent }) => resOutputsEvent?.metadata.new ?? []))
    .outputs;
  const details = listDiagnostics(events, ["info", "warning"]);
  if (member.usesExistingHosts) details.push(...steps.flatMap(describeHostStep).sort());
  const isRefused = details.some((message) => message.includes(REFUSAL_WARNING_PREFIX));
  return {
    result: isRefused ? "refused" : Object.keys(changes).length > 0 ? "pending" : "unchanged",
    ok: !isRefused,
    details,
    changes,
    ipv6: Object.values(vips).flatMap(({ ipv6 }) => ipv6 ?? []),
  };
}

/** Describes a change on an existing host. The program's own summary lists only the servers that it creates. */
function describeHostStep({ op, type, urn, old, new: planned }: StepEventMetadata): string[] {
  if (op === "same" || type !== REMOTE_COMMAND_TYPE) return [];
  const files = listChangedStepFiles(old, planned);
  return [`${getUrnName(urn)}: ${op} ${files.map((path) => basename(path)).join(", ")}`.trim()];
}

/** Runs Pulumi with an event log, as its Automation API does. With `--json`, the stack's log would be unreadable. */
async function runWithEvents(member: FleetMember, args: string[], timeout?: number): Promise<EngineEvent[]> {
  const folder = createPrivateFolder("events");
  try {
    const path = join(folder, "events.json");
    writeFileSync(path, "");
    const env = { PULUMI_DEBUG_COMMANDS: "true" };
    const result = await member.runPulumi([...args, "--event-log", path], { env, timeout });
    // The last line is empty, or incomplete if Pulumi was killed.
    const events = readFileSync(path, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as EngineEvent);
    // The program repeats the cause of a failure, to keep it on the screen.
    const errors = [...new Set(listDiagnostics(events, ["error"]))];
    if (result.code !== 0) throw new Error(errors.join("\n") || quoteFailure(result));
    return events;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function listDiagnostics(events: readonly EngineEvent[], severities: string[]): string[] {
  return events
    .flatMap(({ diagnosticEvent }) => diagnosticEvent ?? [])
    .filter(({ severity, ephemeral }) => severities.includes(severity) && !ephemeral)
    .map(({ prefix = "", message }) => `${prefix}${message.trim()}`);
}

export type MemberPatchPlan = StackOutcome & Pick<PatchPlanJson, "servers">;

/** `patch` has its own deadline for each step. */
const PATCH_TIMEOUT_MS = 24 * 3_600_000;

export function createPatchChange(reboot: RebootPolicy): FleetChange<MemberPatchPlan> {
  const args = ["patch", "--reboot", reboot];
  return {
    preview: async (member) => {
      if (member.usesExistingHosts)
        return { result: "skipped", ok: true, details: ["Update existing hosts with your own tools."], servers: [] };
      // The verification will need the cloud.
      member.checkCloudLogin();
      const { servers, summary } = await member.readCliJson<PatchPlanJson>([...args, "--dry-run"]);
      const isPending = servers.length > 0;
      return { result: isPending ? "pending" : "unchanged", ok: true, details: isPending ? [summary] : [], servers };
    },
    apply: async (member) => {
      const result = await member.runCli([...args, "--yes"], { timeout: PATCH_TIMEOUT_MS });
      if (result.code !== 0) throw new Error(quoteFailure(result));
    },
  };
}
