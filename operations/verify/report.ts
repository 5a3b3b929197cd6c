import { columns } from "../../core/base/columns";
import { saidOf } from "../../core/diff/author";
import { endsOf } from "./checks/certificates";
import { CHECKS, type Finding } from "./finding";
import type { Verdict } from "./verify";

/** 0 fine, 1 drift found, 2 something could not be looked at. Warnings are fine, but for `strict`: 3. */
export function exitCode(findings: readonly Finding[], strict = false): 0 | 1 | 2 | 3 {
  if (findings.some(({ severity }) => severity === "drift")) return 1;
  if (findings.some(({ severity }) => severity === "unknown")) return 2;
  return strict && findings.length > 0 ? 3 : 0;
}

/** For programs; docs/recover.md says what each field is. Fields may come, none goes. */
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

/** For people: what was looked at, then a table of what is not as it should be. */
export function asTable(stack: string, { deployed, findings }: Verdict, seconds: number): string {
  const wrong = CHECKS.filter((check) => findings.some((each) => each.check === check));
  const fine = CHECKS.filter((check) => !wrong.includes(check));
  const count = (severity: Finding["severity"]): number => findings.filter((each) => each.severity === severity).length;
  const ends = Object.entries(endsOf(deployed.machines)).map(([name, end]) => `${name} until ${end}`);
  const summary = [
    `stack ${stack}: ${deployed.machines.length} machines, ${deployed.urls?.length ?? 0} URLs, looked at in ${seconds.toFixed(1)} s`,
    ...(deployed.last ? [`last pulumi up: ${deployed.last.number}, ${saidOf(deployed.last.by)}`] : []),
    ...(ends.length > 0 ? [`certificates: ${ends.join(", ")}`] : []),
    ...(deployed.quorumRisk === undefined ? [] : [deployed.quorumRisk]),
    `as deployed: ${fine.join(", ") || "nothing"}`,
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
    `not so: ${wrong.join(", ")}`,
    "",
    ...columns([["", "WHERE", "WHAT", "STATE", "WHAT TO DO"], ...rows]),
    "",
    `${count("drift")} drifts, ${count("warning")} warnings, ${count("unknown")} that could not be looked at`,
  ].join("\n");
}
