import assert from "node:assert/strict";
import { until } from "../../../clients/process/poll.ts";
import type { HaproxyPlan } from "../../../core/tiers/balancer/plan/haproxy.ts";
import { renderHaproxy } from "../../../core/tiers/balancer/render/haproxy.ts";
import type { Machine } from "./machine.ts";

/**
 * Runs `action` while GET and POST requests pass through a real HAProxy, and asserts that none failed. It first
 * waits until connections to the application server are reused, which only GET does.
 * HAProxy itself acts as the second server.
 *
 * @param address the address of `machine` that the application server's firewall admits
 */
export async function withPostTraffic(
  machine: Machine,
  address: string,
  planned: HaproxyPlan,
  serverName: string,
  action: () => Promise<void>,
): Promise<void> {
  const backend = planned.backends[0]!;
  const servers = [
    backend.servers.find(({ name }) => name === serverName)!,
    { name: "other", address, port: 81, backup: false },
  ];
  const config = renderHaproxy({
    ...planned,
    peers: undefined,
    frontends: [
      {
        name: "in",
        mode: "http",
        binds: [{ address, port: 80 }],
        rules: [{ service: backend.name, action: { backend: backend.name } }],
      },
    ],
    // A configured `httpReuse` keeps idle connections long enough for this low request rate.
    backends: [
      {
        ...backend,
        servers,
        sessionCookie: undefined,
        hasMaintenanceSwitch: undefined,
        options: { httpReuse: "always" },
      },
    ],
    metrics: { ...planned.metrics, address },
    extraLines: {
      defaults: [`source ${address}`],
      sections: ["frontend other", "mode http", `bind ${address}:81`, "http-request return status 200"],
    },
  });
  await machine.output(`cat >/etc/haproxy/haproxy.cfg <<'END'\n${config}END
rm -f /run/stop-traffic; mkdir -p /run/haproxy; systemctl restart haproxy`);
  const traffic = machine.output(`until [ -e /run/stop-traffic ]; do
    # At equal rates the clients alternate, and round robin sends all POST requests to the same server.
    for options in '--rate 20/s' '--rate 17/s -d body'; do
        curl -s -m 30 $options -o /dev/null -w '%{http_code}\\n' 'http://${address}/?[1-20]' &
    done
    wait
done`);
  try {
    await until(
      `HAProxy to reuse a connection to ${serverName}`,
      () => machine.output(`curl -s http://${address}:${planned.metrics.port}/metrics | grep reuses`),
      (metrics) => new RegExp(`server="${serverName}"} [1-9]`).test(metrics),
    );
    await action();
  } finally {
    await machine.output("touch /run/stop-traffic");
  }
  const statuses = new Set((await traffic).split("\n"));
  await machine.output("systemctl stop haproxy");
  assert.deepEqual([...statuses], ["200"]);
}
