import assert from "node:assert/strict";
import { test } from "node:test";
import { formatEndpoint } from "../../../../core/config/ip.ts";
import { getDeployedVrrpSettings, getPlannedVrrpSettings } from "../../../../core/tiers/balancer/diff/adverts.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { loadBalancerInterfaceStanzas } from "../../../../core/push/render/network.ts";
import { listVips } from "../../../../core/tiers/balancer/render/balancerFiles.ts";
import { ServerFiles } from "../../../../core/state/ServerFiles.ts";
import { fc, scaledRunCount } from "../../../support/randomCases.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { dualStack, ipv4Only, specOf } from "../../../support/specs.ts";
import { toConfigs } from "../../../support/state.ts";

const PLANS = fc
  .record({
    stack: fc.constantFrom(dualStack, ipv4Only),
    group: fc.constantFrom("app", "web-2", "a-dc1"),
    runtime: fc.constantFrom("python", "php", "java"),
    port: fc.integer({ min: 8200, max: 8299 }),
    limit: fc.integer({ min: 1, max: 99 }),
    database: fc.constantFrom({}, { readPort: 3307 }, { port: 3310, tls: "offered" }, { tls: "required" }),
    transport: fc.constantFrom("unicast", "multicast"),
  })
  .map(({ stack, group, runtime, port, limit, database, transport }) => {
    const keys = {
      appServers: { [group]: { runtime, port, perDatacenter: 1 } },
      services: { web: { http: 80, maxConnectionsPerServer: limit } },
      database: { engine: "galera", ...database },
      vrrp: { transport },
    };
    return { plan: createPlan(specOf(stack(keys))), tls: "tls" in database ? database.tls : "none" };
  });

test("the facts that are read from rendered files are those of the plan", async () => {
  await fc.assert(
    fc.property(PLANS, ({ plan, tls }) => {
      const configs = toConfigs(renderConfigTextByServer(plan, SAMPLES));
      const { address, port, readPort } = plan.database!;
      const [balancer, app, database] = [plan.loadBalancers[1]!, plan.appServers[1]!, plan.databases[1]!];

      const files = configs[balancer.id]!;
      const stanzas = loadBalancerInterfaceStanzas(plan, balancer);
      assert.deepEqual(
        files.addresses,
        stanzas.map((each) => ({ gateway: undefined, ...each })),
      );
      assert.deepEqual(files.listPortAddresses("internal"), [balancer.internal]);
      assert.deepEqual(files.externalAddresses, files.listPortAddresses("external"));
      assert.deepEqual(files.vips, listVips(balancer));
      // keepalived.conf lists no peers for multicast.
      const instances = balancer.syncGroup.instances.map((each) =>
        each.transport === "unicast" ? each : { ...each, peers: [] },
      );
      assert.deepEqual(getDeployedVrrpSettings(files), getPlannedVrrpSettings({ ...balancer.syncGroup, instances }));
      const binds = balancer.haproxy.frontends.flatMap((frontend) => frontend.binds);
      assert.deepEqual(files.listeners.slice(0, binds.length).map(formatEndpoint), binds.map(formatEndpoint));
      assert.deepEqual(
        new Set(files.backends.find(({ name }) => name === "web")!.servers),
        new Set(
          plan.appServers.map((each) => ({
            name: each.hostname,
            address: each.internal,
            port: app.port,
          })),
        ),
      );

      assert.deepEqual(configs[app.id]!.appEndpoints, {
        listener: { address: app.internal, port: app.port },
        database: { address, port },
        databaseReader: readPort && { address, port: readPort },
      });
      assert.deepEqual(configs[app.id]!.appPorts, [app.port]);
      assert.equal(configs[app.id]!.appRuntime, app.runtime);
      assert.equal(configs[app.id]!.getAppGroup(app.id), app.group);

      assert.equal(configs[database.id]!.databaseTlsLevel, tls);
      assert.equal(configs[database.id]!.findSetting("NODE"), database.internal);
      assert.ok(configs[database.id]!.allowsTrafficFrom(plan.databases[0]!.internal));
      assert.ok(!configs[database.id]!.allowsTrafficFrom("192.0.2.99"));
    }),
    { numRuns: scaledRunCount(12) },
  );
});

test("a listener's certificates include those of its crt-list", () => {
  const config = "frontend a\n  bind 192.0.2.1:80\n  bind 192.0.2.1:443 ssl crt /a crt /b crt-list /list alpn h2\n";
  const files = [
    { path: "/etc/haproxy/haproxy.cfg", text: config },
    { path: "/list", text: "/c\n/d\n" },
  ];
  assert.deepEqual(new ServerFiles(files).tlsListeners, [
    { endpoint: "192.0.2.1:443", certificates: ["/a", "/b", "/c", "/d"] },
  ]);
});
