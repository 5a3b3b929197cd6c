import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../../../../core/diff/change.ts";
import { planBackendTransition } from "../../../../../../core/tiers/balancer/diff/backendTransition.ts";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { createPlan, type Plan } from "../../../../../../core/plan/plan.ts";
import { addReleasePathsToPlan } from "../../../../../../core/tiers/app/release.ts";
import { ALL_SECRETS } from "../../../../../support/changes.ts";
import { appHost, dualStack, stackOnExistingHosts, specOf } from "../../../../../support/specs.ts";
import { stateOf, stateOfHosts } from "../../../../../support/state.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";

type HealthCheck = string | { timeout?: number };

function withRelease(planned: Plan, name: string): Plan {
  return addReleasePathsToPlan(planned, { app: { from: "shop", path: `releases/${name}`, files: "" } });
}

function inCloud(release: string, healthCheck: HealthCheck): Plan {
  return withRelease(createPlan(specOf(dualStack({ services: { web: { http: 80, healthCheck } } }))), release);
}

function onHosts(release: string, healthCheck: HealthCheck): Plan {
  const appServers = { app: { hosts: { web1: appHost(31), web2: appHost(32) } } };
  const services = { web: { http: 80, healthCheck } };
  return withRelease(createPlan(specOf(stackOnExistingHosts("debian-12", { appServers, services }))), release);
}

describe("a health check transition is planned", () => {
  const relaxed = (from: Plan, to: Plan): string[] =>
    planBackendTransition(to, parseDeployedState(stateOf(from)))?.backends ?? [];

  test("when the release changes and the check has a new path or becomes strict", () => {
    assert.deepEqual(relaxed(inCloud("one", "/old"), inCloud("two", "/new")), ["web"]);
    assert.deepEqual(relaxed(inCloud("one", {}), inCloud("two", "/healthz")), ["web"]);
  });

  test("not when only one of them changes, or only a timer", () => {
    assert.deepEqual(relaxed(inCloud("one", "/old"), inCloud("one", "/new")), []);
    assert.deepEqual(relaxed(inCloud("one", "/old"), inCloud("two", "/old")), []);
    assert.deepEqual(relaxed(inCloud("one", {}), inCloud("two", { timeout: 9 })), []);
  });

  test("when the stack file is reverted after one server has switched", () => {
    const [old, next] = [inCloud("one", "/old"), inCloud("two", "/new")];
    const state = parseDeployedState(stateOf(old));
    state.configs["app-dc1-1"] = parseDeployedState(stateOf(next)).configs["app-dc1-1"]!;
    assert.deepEqual(planBackendTransition(old, state)?.backends, ["web"]);
  });
});

describe("resource graph of a health check transition", () => {
  const inputs = new Map<string, Record<string, unknown>>();
  const options = new Map<string, pulumi.ResourceOptions>();
  const next = inCloud("two", "/new");
  const command = { type: "command:remote:Command", urn: "urn:pulumi:dev::ha-cluster::x::lb-dc1-relaxed-checks" };
  const runs = {
    cloud: [next, stateOf(inCloud("one", "/old"))],
    hosts: [onHosts("two", "/new"), stateOfHosts(onHosts("one", "/old"))],
    later: [next, [...stateOf(next), command]],
  } as const;
  const graphs = new Map<string, Map<string, string[]>>();

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ name, inputs: its }) => {
        inputs.set(name, its as Record<string, unknown>);
        return { id: `${name}-id`, state: { ...(its as object), name } };
      },
      call: ({ token, inputs: its }) => ({ ...(its as object), id: token }),
    });
    const { Cluster } = await import("../../../../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      let graph = new Map<string, string[]>();
      // Pulumi's mocks do not receive resource options, so record them here.
      pulumi.runtime.registerStackTransformation(({ name, opts }) => {
        options.set(name, opts);
        const edges = graph;
        // Some dependencies are outputs.
        pulumi.output(opts.dependsOn ?? []).apply((resolved) => {
          const dependencies = [resolved].flat() as { __name?: string }[];
          edges.set(
            name,
            dependencies.map((each) => String(each.__name)),
          );
        });
        return undefined;
      });
      for (const [name, [planned, state]] of Object.entries(runs)) {
        graphs.set(name, (graph = new Map<string, string[]>()));
        new Cluster(name, {
          plan: planned,
          nodeFiles: readNodeFiles(),
          change: computeClusterChange(planned, parseDeployedState(state)),
          begun: { number: 2, left: {}, steps: [], made: [] },
          mayDestroy: false,
          secrets: ALL_SECRETS,
        });
      }
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  const waitsFor = (run: string, name: string, other: string): boolean => {
    const reached = new Set([name]);
    for (const each of reached) for (const dependency of graphs.get(run)!.get(each) ?? []) reached.add(dependency);
    return reached.has(other);
  };

  for (const run of ["cloud", "hosts"] as const)
    test(`${run}: relaxed checks, then the application servers, then the planned checks one at a time`, () => {
      const [{ loadBalancers, appServers }] = runs[run];
      for (const balancer of loadBalancers)
        for (const app of appServers) {
          assert.ok(waitsFor(run, `${app.id}-config`, `${balancer.id}-relaxed-checks`), app.id);
          assert.ok(waitsFor(run, `${balancer.id}-config`, `${app.id}-config`), balancer.id);
        }
      assert.ok(waitsFor(run, "lb-dc1-config", "lb-dc2-config") && waitsFor(run, "lb-dc2-config", "lb-dc3-config"));
    });

  test("only the transitional push accepts any status", () => {
    assert.match(String(inputs.get("lb-dc2-relaxed-checks")!["stdin"]), /uri \/new .*\n.* expect rstatus \^\[1-5\]\n/);
    assert.doesNotMatch(String(inputs.get("lb-dc2-config")!["stdin"]), /rstatus/);
  });

  test("a later run keeps the resource unchanged and uses the usual order", () => {
    assert.ok(graphs.get("later")!.has("lb-dc1-relaxed-checks"));
    assert.ok(options.get("lb-dc1-relaxed-checks")!.ignoreChanges!.includes("stdin"));
    assert.ok(waitsFor("later", "app-dc1-1-config", "lb-dc1-config"));
  });
});
