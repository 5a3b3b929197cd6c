import type { Haproxy } from "../plan/haproxy";
import type { PlannedAppServer } from "../plan/plan";

/**
 * /etc/ha-cluster/probes: what node/balancer/probe.sh asks after a push, "ADDRESS PORT http|https|tcp [CERTIFICATE]". It asks from the loopback
 * address, to which haproxy shows no metrics outside.
 */
export function renderProbes({ frontends, metrics: { address, port } }: Haproxy): string {
  const lines = frontends.flatMap(({ mode, binds }) =>
    binds.map((each) =>
      [each.address, each.port, ...(each.certificate ? ["https", each.certificate] : [mode])].join(" "),
    ),
  );
  return [...lines, `${address} ${port} http`].map((line) => `${line}\n`).join("");
}

/** /etc/ha-cluster/health: what load balancers ask an application server for, "http PATH HOST STATUS" or "tcp"; see tiers/app/node/role-app-server.sh. */
export function renderHealth({ backends }: Haproxy, { internal }: PlannedAppServer): string {
  const lines = backends
    .filter(({ servers }) => servers.some(({ address }) => address === internal))
    .map(({ check }) => (check.kind === "http" ? `http ${check.path} ${check.host} ${check.status ?? "any"}` : "tcp"));
  return [...new Set(lines)].map((line) => `${line}\n`).join("");
}
