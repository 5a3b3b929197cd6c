import type { Finding } from "../verify/finding.ts";
import { findStackLock, type StackOutcome } from "./collectRows.ts";
import type { FleetMember } from "./fleetMember.ts";

export interface MemberVerification extends StackOutcome {
  findings: Finding[];
}

const RESULT_BY_EXIT_CODE = ["passed", "drift", "incomplete", "warnings"];

export async function verifyMember(member: FleetMember, isStrict = false): Promise<MemberVerification> {
  member.checkCloudLogin();
  const args = ["verify", ...(isStrict ? ["--strict"] : [])];
  const { exitCode, findings } = await member.readCliJson<{ exitCode: number; findings: Finding[] }>(args);
  const details = findings.map(
    ({ severity, where, what, found, hint }) => `${severity}: ${where}, ${what}: ${found}\n  → ${hint}`,
  );
  const result = findStackLock(details.join("\n"))?.result ?? RESULT_BY_EXIT_CODE[exitCode]!;
  return { result, ok: exitCode === 0, details, findings };
}
