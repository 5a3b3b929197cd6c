import assert from "node:assert/strict";
import { test } from "node:test";
import {
  planBackendTransition,
  withTransitionalBackends,
} from "../../../core/tiers/balancer/diff/backendTransition.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { stateOf, toConfigs } from "../../support/state.ts";
import { pushApp } from "../harness/apps.ts";
import { assertDone } from "../harness/load-balancers.ts";
import { renderCluster, type RenderedCluster } from "./harness/renderCluster.ts";
import { RELEASE_WITHOUT_PROXY, renderWithRelease } from "./harness/renderWithRelease.ts";
import { buildServingStack, installAppScripts, ServingCluster, SITE_URL, WORKERS } from "./harness/servingCluster.ts";

for (const runtime of ["php", "python"])
  test(`${runtime}: with all workers busy, the upgrade from ${RELEASE_WITHOUT_PROXY} and a release fail no request, and a downgrade works`, async (t) => {
    const settings = { stack: buildServingStack(runtime), serverCount: 2 };
    const [old, current] = [await renderWithRelease(RELEASE_WITHOUT_PROXY, settings), renderCluster(settings)];
    const { plan } = current;
    const cluster = await ServingCluster.deploy(old);
    t.after(() => cluster.site.close());
    const updateApp = async (index: number, version: RenderedCluster): Promise<void> => {
      const [machine, node] = [cluster.apps[index]!, plan.appServers[index]!];
      await installAppScripts(machine, version);
      assertDone(await pushApp(machine, node, version.bundles[node.id]));
    };
    const updateBalancer = async (node = plan.loadBalancers[0]!): Promise<string[]> => {
      assertDone(
        await cluster.balancer.push("load-balancer", "files", bundleFiles(renderLoadBalancerFiles(plan, node))),
      );
      return cluster.readStatistic("slim");
    };
    const assertAllSucceeded = async (outcomes: Record<string, number>): Promise<void> => {
      t.diagnostic(JSON.stringify(outcomes));
      const log = await cluster.balancer.output(
        "/opt/ha-cluster/read-access-log.pl /var/log/ha-cluster-access 'status=(?!200).*?' lines=40 || :",
      );
      assert.deepEqual(Object.keys(outcomes), ["200"], log);
    };
    const transition = planBackendTransition(plan, {
      ...parseDeployedState(stateOf(plan)),
      configs: toConfigs(old.bundles),
    })!;

    const pages = await cluster.withClients(
      { kind: "visit", url: `${SITE_URL}/?500`, count: 3 * WORKERS },
      async () => {
        const files = await cluster.withClients(
          { kind: "visit", url: `${SITE_URL}/files/site.css`, count: 2 },
          async () => {
            assert.deepEqual(await updateBalancer(withTransitionalBackends(plan.loadBalancers[0]!, transition)), [
              "11",
              "11",
            ]);
            for (const index of cluster.apps.keys()) await updateApp(index, current);
            assert.deepEqual(await updateBalancer(), ["", ""]);
            const release = "cp -a /root/release /srv/app/releases/two && /opt/ha-cluster/switch-release.sh two";
            assert.doesNotMatch(await cluster.apps[0]!.output(release), /drain timed out/);
          },
        );
        await assertAllSucceeded(files);
      },
    );
    await assertAllSucceeded(pages);
    await updateApp(1, old);
    assert.equal(await cluster.apps[1]!.output("pgrep -c haproxy || :"), "0");
  });
