import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const GROUP = { perDatacenter: 1 };
const stackWithHyphenatedDatacenter = dualStack({
  services: { web: { http: 80, servers: "app" } },
  datacenters: { dc1: {}, "b-dc1": { availabilityZone: "dc2" }, dc3: {} },
  appServers: { app: GROUP, web: GROUP },
});

describe("bootstrapped groups, whose new servers copy the release from their peers", () => {
  const groups = (state: StateResource[]): string[] => parseDeployedState(state).bootstrappedGroups;
  const all = stateOf(createPlan(specOf(stackWithHyphenatedDatacenter)));
  const config = (id: string): StateResource => all.find(({ urn }) => urn.endsWith(`::${id}-config`))!;
  /** A server's push resource, with a URN nested under its parent component as in a real state. */
  const pushed = (id: string, component = "AppServer"): StateResource => ({
    ...config(id),
    urn: `urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster$ha-cluster:index:${component}$command:remote:Command::${id}-config`,
  });

  test("no group is bootstrapped before the first push", () => {
    assert.deepEqual(groups([]), []);
    assert.deepEqual(groups(all.filter(({ urn }) => !urn.endsWith("-config"))), []);
  });

  test("one push marks a group as bootstrapped, even if the server is gone or its datacenter name has a hyphen", () => {
    assert.deepEqual(groups([pushed("app-b-dc1-1")]), ["app"]);
    assert.deepEqual(groups([pushed("web-dc3-1"), pushed("app-dc1-1")]), ["app", "web"]);
    assert.deepEqual(groups([pushed("web-dc3-1"), pushed("db-dc3", "DatabaseServer")]), ["web"]);
  });
});
