import { columns } from "../../core/base/columns";
import { saidOf } from "../../core/diff/author";
import { endsOf } from "./checks/certificates";
import { CHECKS, type Finding } from "./finding";
import type { Verdict } from "./verify";

/** Returns 1 for drift, 2 if a check could not run, 3 for warnings in `strict` mode, and otherwise 0. */
export function exitCode(findings: readonly Finding[], strict = false): 0 | 1 | 2 | 3 {
  if (findings.some(({ severity }) => severity === "drift")) return 1;
  if (findings.some(({ severity }) => severity === "unknown")) return 2;
  return strict && findings.length > 0 ? 3 : 0;
}

/** Formats the output of `--json`, documented in docs/recover.md. Fields may be added but never removed. */
export function asJson(stack: string, { deployed, findings }: Verdict, strict = false): string {
  const shown = findings.map(({ repair, ...finding }) => ({ ...finding, repairable: repair !== undefined }));
  return JSON.stringify(
    {
      version: 1,
      stack,
      exitCode: exitCode(findings, strict),
      ...(deployed.last && { lastUp: deployed.last }),
      ...(deployed.quorumRisk !== undefined && { quorumRisk: deployed.quorumRisk }),
      machines: deployed.machines.map(({ name }) => name),
      certificates: endsOf(deployed.machines),
      findings: shown,
    },
    undefined,
    2,
  );
}

/** Formats a summary of the checks, followed by a table of the findings. */
export function asTable(stack: string, { deployed, findings }: Verdict, seconds: number): string {
  const withFindings = CHECKS.filter((check) => findings.some((each) => each.check === check));
  const passed = CHECKS.filter((check) => !withFindings.includes(check));
  const count = (severity: Finding["severity"]): number => findings.filter((each) => each.severity === severity).length;
  const expiries = Object.entries(endsOf(deployed.machines)).map(([name, end]) => `${name} expires ${end}`);
  const summary = [
    `stack ${stack}: ${deployed.machines.length} machines, ${deployed.urls?.length ?? 0} URLs, checked in ${seconds.toFixed(1)} s`,
    ...(deployed.last ? [`last pulumi up: ${deployed.last.number}, ${saidOf(deployed.last.by)}`] : []),
    ...(expiries.length > 0 ? [`certificates: ${expiries.join(", ")}`] : []),
    ...(deployed.quorumRisk === undefined ? [] : [deployed.quorumRisk]),
    `checks passed: ${passed.join(", ") || "none"}`,
  ];
  if (findings.length === 0) return summary.join("\n");
  const rows = findings.map(({ severity, where, what, expected, found, mend }) => [
    severity === "drift" ? "DRIFT" : severity,
    where,
    what,
    `${found}; expected: ${expected}`,
    mend,
  ]);
  return [
    ...summary,
    `checks with findings: ${withFindings.join(", ")}`,
    "",
    ...columns([["", "WHERE", "WHAT", "STATE", "WHAT TO DO"], ...rows]),
    "",
    `${count("drift")} drifts, ${count("warning")} warnings, ${count("unknown")} not checked`,
  ].join("\n");
}
