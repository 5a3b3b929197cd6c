import assert from "node:assert/strict";
import { test } from "node:test";
import { withTransitionalBackends } from "../../../../../core/tiers/balancer/diff/backendTransition.ts";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../../core/diff/change.ts";
import { checkDiff } from "../../../../../core/diff/checkDiff.ts";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { renderTemporaryBundle } from "../../../../../core/diff/transitions.ts";
import { createPlan, type Plan, type PlannedLoadBalancer } from "../../../../../core/plan/plan.ts";
import { addReleasePathsToPlan } from "../../../../../core/tiers/app/release.ts";
import { SECRETS } from "../../../../support/changes.ts";
import { fc, scaledRunCount } from "../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import { summarizeChange } from "../../../../support/summarizeChange.ts";
import { changedFiles } from "../../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

/** Picks one of the alternatives, or none. */
const choose = (...alternatives: RawStack[]): fc.Arbitrary<RawStack> => fc.constantFrom({}, ...alternatives);

const [COMMAND, STATIC] = [{ command: "serve $PORT" }, choose({ static: { "/static": "static" } })];
const THREADS = choose({ threads: 6 }, { threads: 40 });
const KEYS_BY_RUNTIME = {
  python: [THREADS, STATIC, choose(COMMAND, { wsgi: "site.wsgi" }, { asgi: "main:app" })],
  java: [THREADS, STATIC, choose(COMMAND, { jar: "app.jar" })],
  rails: [THREADS, STATIC, choose(COMMAND), choose({ dependencies: "Gemfile" })],
  php: [choose({ processes: 8 }, { processes: 40 }), choose({ phpSettings: { memory_limit: "1G" } })],
};
const COMMON_KEYS = Object.entries({
  release: "two",
  environment: { MODE: "new" },
  secrets: { KEY: "secret" },
  workers: { queue: "work" },
  jobs: { clean: { schedule: "0 * * * *", command: "clean" } },
  packages: ["jq"],
  build: "make",
  writable: ["tmp"],
  disposable: ["media"],
  uses: ["redis"],
  connectionUrls: true,
}).map(([key, value]) => choose({ [key]: value }));

function planGroup(keys: RawStack, { port = 8080, databasePort = 3306, vip = "198.51.100.1" } = {}): Plan {
  const app = { release: "one", port, ...keys };
  const internal = { cidr: "198.51.100.0/24", vip };
  const stack = dualStack({ appServers: { app }, database: { port: databasePort }, stores: { redis: {} }, internal });
  return addReleasePathsToPlan(createPlan(specOf(stack)), {
    app: { from: "", path: `releases/${app.release}`, files: "" },
  });
}

function readBackend({ haproxy }: PlannedLoadBalancer): { limit: number | undefined; reuses: boolean } {
  const { servers, reuse } = haproxy.backends.find(({ name }) => name === "web")!;
  return { limit: servers[0]!.maxConnections, reuses: reuse !== undefined };
}

for (const [runtime, runtimeKeys] of Object.entries(KEYS_BY_RUNTIME))
  test(`${runtime}: one run can change any combination of a group's keys`, async () => {
    const group = fc
      .tuple(...runtimeKeys, ...COMMON_KEYS)
      .map((parts) => Object.assign({ runtime }, ...parts) as RawStack);
    const endpoints = choose({ port: 9000 }, { port: 9000, databasePort: 3307, vip: "198.51.100.2" });
    await fc.assert(
      fc.property(group, group, endpoints, (oldKeys, newKeys, moved) => {
        const [before, plan] = [planGroup(oldKeys), planGroup(newKeys, moved)];
        const deployed = parseDeployedState(stateOf(before));
        const change = computeClusterChange(plan, deployed);
        assert.deepEqual(checkDiff(plan, NO_OPERATOR_OVERRIDES, SECRETS, deployed, change), []);

        // While the applications are updated, HAProxy must suit both the old and the new one.
        const [balancer, transition] = [plan.loadBalancers[0]!, change.backendTransition];
        const [old, next] = [readBackend(before.loadBalancers[0]!), readBackend(balancer)];
        assert.deepEqual(readBackend(transition ? withTransitionalBackends(balancer, transition) : balancer), {
          limit: undefined,
          reuses: old.reuses && next.reuses,
        });

        // The push that precedes the secrets and the release must only move the old application to the new endpoints.
        const node = plan.appServers[0]!;
        assert.equal(node.id in change.transitions, "port" in moved);
        if (!("port" in moved)) return;
        const expected = renderConfigTextByServer(planGroup(oldKeys, moved), SAMPLES)[node.id]!;
        assert.deepEqual(changedFiles(expected, renderTemporaryBundle(plan, node, change, SAMPLES)), [
          "/etc/nftables.conf",
        ]);
      }),
      { numRuns: scaledRunCount(15) },
    );
  });

test("the preview reports a restart for exactly the keys that cause one", () => {
  const restarts = (keys: RawStack, base: RawStack = { static: { "/a": "a" } }): boolean => {
    const stack = (own: RawStack): RawStack => dualStack({ appServers: { app: { release: "one", ...base, ...own } } });
    return summarizeChange(stack({}), stack(keys)).includes("the application restarts");
  };
  for (const keys of [{ packages: ["jq"] }, { static: { "/b": "b" } }, { connectionUrls: true }, COMMAND])
    assert.ok(restarts(keys), JSON.stringify(keys));
  assert.ok(restarts({ phpSettings: { memory_limit: "1G" } }, { runtime: "php" }));
  assert.ok(!restarts({ writable: ["tmp"], jobs: { clean: { schedule: "0 * * * *", command: "clean" } } }));
});
