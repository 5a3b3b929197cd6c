import { certificatePath } from "../plan/haproxy";
import { unsaidTimeouts } from "../plan/existing";
import { RELEASE_PORT } from "../config/spec";
import type { Plan, PlannedAppServer, PlannedLoadBalancer } from "../plan/plan";
import { ROWS } from "../plan/releases";
import type { ConfigFile } from "../base/file";
import { certificateLists } from "./haproxy";
import { PASSWORD_FILE } from "./keepalived";
import { SECRET_ENVIRONMENT, SECRET_SETTINGS } from "./app/environment";
import { loadBalancerStanzas, renderAddresses, renderStanzas } from "./network";
import { AGENT_PORT } from "../tiers/app/agent";
import { runtimeOf } from "../tiers/app/runtimes";

/**
 * The files that ha-cluster manages on an existing host. They exclude the firewall, the kernel settings and the host's
 * own interfaces.
 */
const OURS = [
  "/etc/ha-cluster/listeners",
  "/etc/ha-cluster/networks",
  "/etc/ha-cluster/vips",
  "/etc/haproxy/haproxy.cfg",
  "/etc/keepalived/keepalived.conf",
  "/etc/systemd/system/keepalived.service.d/ha-cluster.conf",
];

const ADDRESSES = "/etc/ha-cluster/addresses";

/** The name has no dot, because `source-directory` skips such files (interfaces(5)). */
export const OWN_INTERFACES = "/etc/network/interfaces.d/ha-cluster";

/** Selects the files for a load balancer on an existing host.¶¶@param files all files that a cloud server would get */
export function existingFiles(plan: Plan, node: PlannedLoadBalancer, files: readonly ConfigFile[]): ConfigFile[] {
  const stanzas = node.configureIpv6
    ? loadBalancerStanzas(plan, node).filter(({ address }) => address === node.external.ipv6)
    : [];
  const text = (path: string, content: string): ConfigFile => ({ path, mode: "0644", text: content });
  return [
    ...files.filter(({ path }) => OURS.includes(path)),
    ...certificateLists(node.haproxy),
    ...(stanzas.length > 0
      ? [text(ADDRESSES, renderAddresses(stanzas)), text(OWN_INTERFACES, renderStanzas(stanzas))]
      : []),
  ];
}

/**
 * Renders the input of adopt.sh: the expected OS release, the features of its daemons, and every path that ha-cluster
 * will manage.
 */
export function renderAdoption(plan: Plan, node: PlannedLoadBalancer): string {
  const { keepalived, haproxy } = ROWS[node.release];
  const yesOrNo = (value: boolean): string => (value ? "yes" : "no");
  const paths = [
    ...OURS,
    ...(node.configureIpv6 && node.external.ipv6 !== undefined ? [ADDRESSES, OWN_INTERFACES] : []),
    PASSWORD_FILE,
    ...certificateLists(node.haproxy).map(({ path }) => path),
    ...plan.certificates.map(({ name }) => certificatePath(name)),
  ];
  return `RELEASE=${node.release}
KEEPALIVED_TEST=${yesOrNo(keepalived.configTest)}
KEEPALIVED_RELOAD=${yesOrNo(keepalived.reloadReport)}
LATE_SUCCESSOR=${yesOrNo(plan.loadBalancers.some(({ syncGroup }) => !syncGroup.release.takesOverAtOnce))}
HAPROXY_STRICT=${yesOrNo(haproxy.strictCheck)}
HAPROXY_MASTER=${yesOrNo(haproxy.masterSocket)}
${Object.entries(unsaidTimeouts(node.haproxy))
  .map(([name, seconds]) => `TIMEOUT_${name}=${seconds}\n`)
  .join("")}${renderOurs(paths)}`;
}

/**
 * Renders the input of adopt.sh for an existing host that runs an application.
 *
 * @param files all files that the host gets, except secrets
 */
export function renderAppAdoption(node: PlannedAppServer, files: readonly ConfigFile[]): string {
  const { host, internal, port } = node;
  const { folder } = runtimeOf(node);
  return `ROLE=app-server
RELEASE=${host!.release}
ADDRESS=${internal}
PORTS=${port} ${RELEASE_PORT} ${AGENT_PORT}
${folder === undefined ? "" : `FOLDER=${folder}\n`}${renderOurs([...files.map(({ path }) => path), SECRET_SETTINGS, SECRET_ENVIRONMENT])}`;
}

function renderOurs(paths: readonly string[]): string {
  return [...paths]
    .sort()
    .map((path) => `OURS=${path}\n`)
    .join("");
}
