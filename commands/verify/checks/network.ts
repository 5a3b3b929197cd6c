import { formatEndpoint } from "../../../core/config/ip.ts";
import { type Finding, createRedeployFinding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { MachineFacts } from "../gather/facts.ts";
import { FIREWALL_FILE, filesOf } from "../../../core/state/ServerFiles.ts";
import { SYSCTL_FILE } from "../../../core/base/file.ts";

const RELAY_FILE = "/etc/ha-cluster/relay";

/** The settings of relay.sh. With any other value, open IPv4 connections hang after a planned handover. */
const RELAY_SYSCTLS = ["all", "ha-relay"].map((device) => [`net.ipv4.conf.${device}.rp_filter`, "0"] as const);

/** Returns the deployed sysctl values by name. A name may contain wildcards. */
export function getDeployedSysctls(machine: DeployedMachine): Map<string, string> {
  const files = filesOf(machine);
  return new Map([...files.sysctls, ...(files.has(RELAY_FILE) ? RELAY_SYSCTLS : [])]);
}

/** Checks the addresses, default routes and sysctls that are in effect in the kernel. */
export function checkNetwork(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  const createFinding = (what: string, expected: string, found: string): Finding =>
    createRedeployFinding("config", { check: "network", where: machine.name, what, expected, found });
  const findings: Finding[] = [];
  for (const { device, gateway, ...own } of filesOf(machine).addresses) {
    const address = `${own.address}/${own.prefixLength}`;
    if (!facts.addresses.has(`${device} ${address}`)) findings.push(createFinding(address, `on ${device}`, "missing"));
    if (gateway !== undefined && !facts.routes.has(`${device} ${gateway}`)) {
      findings.push(createFinding("default route", `via ${gateway} on ${device}`, "missing"));
    }
  }
  for (const [name, value] of getDeployedSysctls(machine)) {
    // A sysctl name with a wildcard matches nothing on a kernel without IPv6, which is not drift.
    const found = facts.sysctls.get(name) ?? (name.includes("*") ? value : "unknown");
    if (found !== value) findings.push(createFinding(name, value, found));
  }
  if (machine.role !== "load-balancer") return findings;

  if (filesOf(machine).has(SYSCTL_FILE)) findings.push(...checkNonlocalBind(facts, createFinding));
  for (const line of facts.staticVipConfigLines) {
    const [file = "", number = "", text = ""] = line.split(/:(\d+):/);
    const finding = createFinding(
      file,
      "no VIP, because only keepalived may assign them",
      `line ${number}: ${text.trim()}`,
    );
    findings.push(withManualFix(finding, `remove the line from ${file} on ${machine.name}`));
  }
  return findings;
}

function checkNonlocalBind(
  facts: MachineFacts,
  createFinding: (what: string, expected: string, found: string) => Finding,
): Finding[] {
  const findings: Finding[] = [];
  for (const name of ["net.ipv4.ip_nonlocal_bind", "net.ipv6.ip_nonlocal_bind"]) {
    const value = facts.sysctls.get(name);
    if (value === undefined || value === "0") continue;
    const finding = createFinding(name, "0 (haproxy uses transparent binds)", value);
    const sourceLine = facts.sysctlFiles.find((line) => line.includes(name));
    findings.push(
      sourceLine === undefined
        ? finding
        : withManualFix(finding, `remove the line from ${sourceLine}, then sysctl -w ${name}=0`),
    );
  }
  return findings;
}

/** Replaces a finding's automatic repair with manual instructions, for a file that ha-cluster does not manage. */
function withManualFix({ check, where, what, severity, expected, found }: Finding, hint: string): Finding {
  return { check, where, what, severity, expected, found, hint };
}

/** Checks that the loaded nftables rules match /etc/nftables.conf. */
export function checkFirewall(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  if (facts.firewallDiff.length === 0 || !filesOf(machine).has(FIREWALL_FILE)) return [];
  const linesWithPrefix = (sign: string): string[] =>
    facts.firewallDiff.filter((line) => line.startsWith(sign)).map((line) => line.slice(1).trim());
  const [missing, added] = [linesWithPrefix("<"), linesWithPrefix(">")];
  return [
    createRedeployFinding("config", {
      check: "firewall",
      where: machine.name,
      what: "nftables",
      expected: missing.length === 0 ? "only the rules of /etc/nftables.conf" : summarizeLines(missing),
      found: added.length === 0 ? "not loaded" : summarizeLines(added),
    }),
  ];
}

function summarizeLines(lines: readonly string[]): string {
  const more = lines.length > 1 ? ` (and ${lines.length - 1} more lines)` : "";
  return `${lines[0]!}${more}`;
}

/** Checks that HAProxy listens on exactly the planned endpoints, even on a load balancer that holds no VIP. */
export function checkHaproxyListeners(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  const expected = filesOf(machine).listeners.map(formatEndpoint);
  const findings: Finding[] = [];
  const finding = (what: string, wanted: string, found: string): Finding =>
    createRedeployFinding("config", { check: "listeners", where: machine.name, what, expected: wanted, found });
  for (const listener of expected) {
    const programs = facts.listeners.filter((each) => each.endpoint === listener).map((each) => each.program);
    if (!programs.includes("haproxy")) {
      findings.push(
        finding(listener, "haproxy listens", programs[0] === undefined ? "nothing listens" : `${programs[0]} listens`),
      );
    }
  }
  // The operator's own haproxy.cfg can have further listeners, such as port ranges and peers.
  if (filesOf(machine).usesOwnConfig) return deduplicateFindings(findings);
  for (const { endpoint: listener, program } of facts.listeners) {
    if (program === "haproxy" && !expected.includes(listener)) {
      findings.push(finding(listener, "haproxy does not listen", "haproxy listens"));
    }
  }
  return deduplicateFindings(findings);
}

/** Removes duplicate findings, which occur because HAProxy has one socket per thread on each endpoint. */
function deduplicateFindings(findings: Finding[]): Finding[] {
  return [...new Map(findings.map((each) => [each.what, each])).values()];
}

/** Warn when the conntrack table is this full. A full table rejects all new connections. */
const CONNTRACK_WARNING_RATIO = 0.8;

export function checkConntrackUsage({ name }: DeployedMachine, { sysctls }: MachineFacts): Finding[] {
  const [count, limit] = ["count", "max"].map((each) => Number(sysctls.get(`net.netfilter.nf_conntrack_${each}`) ?? 0));
  if (!limit || count! < CONNTRACK_WARNING_RATIO * limit) return [];
  return [
    {
      ...{ check: "network", where: name, what: "conntrack table", severity: "warning" },
      expected: `less than ${CONNTRACK_WARNING_RATIO * 100} % full`,
      found: `${count!} of ${limit}`,
      hint: `see /proc/net/nf_conntrack on ${name} for the sources; raise the limit until the next boot with sysctl net.netfilter.nf_conntrack_max=${2 * limit}, or permanently by adding memory`,
    },
  ];
}
