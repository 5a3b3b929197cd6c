import type { HaproxyPlan } from "../plan/haproxy.ts";

/**
 * Lists the haproxy listeners that probe.sh tests after a configuration push, as "ADDRESS PORT http|https|tcp
 * [CERTIFICATE]". The external metrics addresses are omitted, because they reject the loopback address that the probes
 * come from.
 */
export function renderListenerProbeList({ frontends, metrics: { address, port } }: HaproxyPlan): string {
  const lines = frontends.flatMap(({ mode, binds }) =>
    binds.map((each) =>
      [each.address, each.port, ...(each.certificate ? ["https", each.certificate] : [mode])].join(" "),
    ),
  );
  return [...lines, `${address} ${port} http`].map((line) => `${line}\n`).join("");
}
