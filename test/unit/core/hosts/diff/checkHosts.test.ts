import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../../core/diff/change.ts";
import { checkDiff } from "../../../../../core/diff/checkDiff.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { addReleasePathsToPlan } from "../../../../../core/tiers/app/release.ts";
import { ALL_SECRETS } from "../../../../support/changes.ts";
import {
  appHost,
  stackOnExistingHosts,
  stackWithExistingAppHosts,
  type RawStack,
  specOf,
} from "../../../../support/specs.ts";
import { stateOfHosts } from "../../../../support/state.ts";
import type { StateResource } from "../../../../../core/state/resources.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

/** The problems with changing the stack file from `before` to `now`, each with its suggested fix. */
function describeProblems(before: RawStack, now: RawStack): string[] {
  const standing = parseDeployedState(stateOfHosts(createPlan(specOf(before))));
  const planned = createPlan(specOf(now));
  const change = computeClusterChange(planned, standing);
  return checkDiff(planned, { mayDelete: [] }, ALL_SECRETS, standing, change).map(
    ({ path, cause, hint }) => `${path} ${cause} → ${hint}`,
  );
}

const group = (name: string, hosts: RawStack, changes: RawStack = {}): RawStack =>
  stackOnExistingHosts("debian-12", { appServers: { [name]: { hosts, ...changes } } });

describe("applications on existing hosts", () => {
  test("hosts can be added and removed, and a group can switch to `hosts` and back", () => {
    const servers = stackOnExistingHosts();
    for (const [before, now] of [
      [stackWithExistingAppHosts(), stackWithExistingAppHosts()],
      [servers, stackWithExistingAppHosts()],
      [stackWithExistingAppHosts(), servers],
      [stackWithExistingAppHosts(), group("app", { web1: appHost(31), web4: appHost(34) })],
    ] as const) {
      assert.deepEqual(describeProblems(before, now), []);
    }
  });

  test("changing the address, port or runtime of a deployed host is refused", () => {
    const [moved, ...others] = describeProblems(
      group("app", { web1: appHost(31) }),
      group("app", { web1: appHost(41) }),
    );
    assert.match(moved!, /^appServers\.app\.hosts\.web1\.internal is 198\.51\.100\.41, .* at 198\.51\.100\.31/);
    assert.deepEqual(others, []);
    assert.match(
      describeProblems(stackWithExistingAppHosts(), stackWithExistingAppHosts({ port: 9000 }))[0]!,
      /^appServers\.app\.port .* → set it back to 8080\. /,
    );
    assert.match(
      describeProblems(stackWithExistingAppHosts(), stackWithExistingAppHosts({ runtime: "php" }))[0]!,
      /^appServers\.app\.runtime /,
    );
  });

  test("a rename that would adopt and release the same host in one run is refused", () => {
    const [before, hosts] = [group("app", { web1: appHost(31) }), { web1: appHost(31) }];
    const services = { web: { http: 80, servers: "shop" } };
    const [renamed] = describeProblems(before, { ...group("shop", hosts), services });
    assert.match(
      renamed!,
      /^appServers\.shop\.hosts\.web1 is deployed as app-web1.* add `appServers\.shop\.serversNamed: app`/,
    );
    assert.deepEqual(describeProblems(before, { ...group("shop", hosts, { serversNamed: "app" }), services }), []);
    assert.match(
      describeProblems(before, group("app", { www1: appHost(31) }))[0]!,
      /is deployed as app-web1 .* → remove the host/,
    );
  });

  test("a group is bootstrapped once, and a release is uploaded once to each host", () => {
    const release = "releases/shop-0123456789ab";
    const planned = addReleasePathsToPlan(createPlan(specOf(stackWithExistingAppHosts())), {
      app: { from: "shop", path: release, files: "" },
    });
    const brought = (id: string, hostKey: string): StateResource => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${id}-release`,
      type: "command:remote:Command",
      inputs: { create: "/opt/ha-cluster/bring-release.sh shop-0123456789ab tar 5ha 12 FILE", triggers: [hostKey] },
    });
    const [{ host }] = planned.appServers as [(typeof planned.appServers)[number]];
    const state = stateOfHosts(planned).map((each) => ({
      ...each,
      urn: each.urn.replace("::x::app", "::x$ha-cluster:index:AppServer$y::app"),
    }));
    const standing = parseDeployedState([
      ...state,
      brought("app-web1", host!.login.hostKey),
      brought("app-web2", "ssh-ed25519 of another machine"),
    ]);
    assert.deepEqual(standing.bootstrappedGroups, ["app"]);
    assert.deepEqual(computeClusterChange(planned, standing).serversWithRelease, ["app-web1"]);
  });
});
