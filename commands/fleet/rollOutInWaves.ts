import { interruptSignal } from "../../clients/process/interruption.ts";
import { collectRows, type FleetRow, type StackOutcome } from "./collectRows.ts";
import type { FleetMember } from "./fleetMember.ts";
import { verifyMember } from "./inspectMember.ts";

export interface FleetChange<Preview extends StackOutcome> {
  /** Its result is `pending` if there is something to apply, and `unchanged` if the stack is up to date. */
  preview: (member: FleetMember) => Promise<Preview>;
  apply: (member: FleetMember) => Promise<void>;
}

export interface WaveOptions<Preview> {
  parallel: number;
  /** The stack to change first, if it has changes. */
  canary?: string;
  /** Asks whether to go on. It is not called if a preview failed, or if there is nothing to do. */
  approve: (previews: FleetRow<Preview>[], waves: string[][]) => Promise<boolean>;
  log: (line: string) => void;
}

/** Previews all stacks, then changes and verifies one, and then the others in waves. No wave starts after a failure. */
export async function rollOutInWaves<Preview extends StackOutcome>(
  members: readonly FleetMember[],
  change: FleetChange<Preview>,
  { parallel, canary, approve, log }: WaveOptions<Preview>,
): Promise<FleetRow<Preview>[]> {
  const previewedTexts = new Map<FleetMember, string>();
  const rows = await collectRows(members, parallel, async (member) => {
    previewedTexts.set(member, member.readConfigText());
    return await change.preview(member);
  });
  if (!rows.every(({ ok }) => ok)) return rows;
  const getRow = (member: FleetMember) => rows[members.indexOf(member)]!;
  const pending = members.filter((member) => getRow(member).result === "pending");
  // A stack that failed in the last run is verified again, even if nothing is left to apply.
  const unverified = members.filter((member) => member.isUnverified && getRow(member).result !== "skipped");
  const waves = planWaves(pending, unverified, canary, parallel);
  if (waves.length === 0) return rows;
  const isApproved = await approve(
    rows,
    waves.map((wave) => wave.map(({ name }) => name)),
  );
  for (const row of rows) row.details = [];
  for (const member of waves.flat()) Object.assign(getRow(member), { result: "untouched", ok: false });

  const applyAndVerify = async (member: FleetMember): Promise<StackOutcome> => {
    if (member.readConfigText() !== previewedTexts.get(member))
      throw new Error(
        "The stack's configuration was edited after the preview, so it was left alone. Repeat the command.",
      );
    member.isUnverified = true;
    log(`${member.name}: started, see ${member.logFile}`);
    if (pending.includes(member)) await change.apply(member);
    log(`${member.name}: verifying`);
    const { ok, details } = await verifyMember(member);
    member.isUnverified = !ok;
    return { result: ok ? "done" : "unverified", ok, details };
  };
  for (const wave of isApproved ? waves : []) {
    const outcomes = await collectRows(wave, parallel, applyAndVerify);
    wave.forEach((member, index) => Object.assign(getRow(member), outcomes[index]));
    for (const { stack, result } of outcomes) log(`${stack}: ${result}`);
    if (interruptSignal.aborted || !outcomes.every(({ ok }) => ok)) break;
  }
  return rows;
}

/** The canary and the stacks that failed before go one at a time, until the change has been applied at least once. */
function planWaves(
  pending: FleetMember[],
  unverified: FleetMember[],
  canary: string | undefined,
  size: number,
): FleetMember[][] {
  const singles = new Set([...pending.filter(({ name }) => name === canary), ...unverified]);
  if (pending[0] && !pending.some((member) => singles.has(member))) singles.add(pending[0]);
  const waves = [...singles].map((member) => [member]);
  const queue = pending.filter((member) => !singles.has(member));
  while (queue.length > 0) waves.push(queue.splice(0, size));
  return waves;
}
