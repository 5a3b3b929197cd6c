import { formatColumns } from "../../core/base/format.ts";
import { formatAuthor } from "../../core/diff/author.ts";
import { getCertificateExpiries } from "./checks/certificates.ts";
import { getLastTestRestores } from "./checks/testRestores.ts";
import { VERIFY_CHECKS, type Finding } from "./finding.ts";
import type { VerifyResult } from "./verify.ts";

/** Returns 1 for drift, 2 if a check could not run, 3 for warnings in `strict` mode, and otherwise 0. */
export function getVerifyExitCode(findings: readonly Finding[], strict = false): 0 | 1 | 2 | 3 {
  if (findings.some(({ severity }) => severity === "drift")) return 1;
  if (findings.some(({ severity }) => severity === "unknown")) return 2;
  return strict && findings.length > 0 ? 3 : 0;
}

/** Formats the output of `--json`, documented in docs/alerts-and-json.md. Fields may be added but never removed. */
export function formatVerifyJson(
  stack: string,
  { deployed, observations, findings }: VerifyResult,
  strict = false,
): string {
  const shown = findings.map(({ repair, ...finding }) => ({
    ...finding,
    repairable: repair !== undefined,
  }));
  return JSON.stringify(
    {
      version: 1,
      stack,
      exitCode: getVerifyExitCode(findings, strict),
      ...(deployed.last && { lastUp: deployed.last }),
      ...(deployed.quorumRisk !== undefined && { quorumRisk: deployed.quorumRisk }),
      machines: deployed.machines.map(({ name }) => name),
      certificates: getCertificateExpiries(deployed.machines, observations.inspections),
      testRestores: getLastTestRestores(observations.inspections),
      findings: shown,
    },
    undefined,
    2,
  );
}

/** Formats a summary of the checks, followed by a table of the findings. */
export function formatVerifyTable(
  stack: string,
  { deployed, observations, findings }: VerifyResult,
  seconds: number,
): string {
  const withFindings = VERIFY_CHECKS.filter((check) => findings.some((each) => each.check === check));
  const passed = VERIFY_CHECKS.filter((check) => !withFindings.includes(check));
  const count = (severity: Finding["severity"]): number => findings.filter((each) => each.severity === severity).length;
  const expiries = Object.entries(getCertificateExpiries(deployed.machines, observations.inspections)).map(
    ([name, end]) => `${name} expires ${end}`,
  );
  const testRestores = Object.entries(getLastTestRestores(observations.inspections)).map(
    ([name, time]) => `${name} ${time?.slice(0, 10) ?? "never"}`,
  );
  const { vipPorts = [] } = observations;
  const probed = vipPorts.length > 0 ? `${vipPorts.length} VIP ports` : `${deployed.urls?.length ?? 0} URLs`;
  const summary = [
    `stack ${stack}: ${deployed.machines.length} machines, ${probed}, checked in ${seconds.toFixed(1)} s`,
    ...(deployed.last ? [`last pulumi up: ${deployed.last.number}, ${formatAuthor(deployed.last.by)}`] : []),
    ...(expiries.length > 0 ? [`certificates: ${expiries.join(", ")}`] : []),
    ...(testRestores.length > 0 ? [`last successful test restore: ${testRestores.join(", ")}`] : []),
    ...(deployed.quorumRisk === undefined ? [] : [deployed.quorumRisk]),
    `checks passed: ${passed.join(", ") || "none"}`,
  ];
  if (findings.length === 0) return summary.join("\n");
  const rows = findings.map(({ severity, where, what, expected, found, hint }) => [
    severity === "drift" ? "DRIFT" : severity,
    where,
    what,
    `${found}; expected: ${expected}`,
    hint,
  ]);
  return [
    ...summary,
    `checks with findings: ${withFindings.join(", ")}`,
    "",
    ...formatColumns([["", "WHERE", "WHAT", "STATE", "WHAT TO DO"], ...rows]),
    "",
    `${count("drift")} drifts, ${count("warning")} warnings, ${count("unknown")} not checked`,
  ].join("\n");
}
