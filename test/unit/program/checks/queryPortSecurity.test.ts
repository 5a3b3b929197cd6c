import assert from "node:assert/strict";
import { test } from "node:test";
import type { CloudSession } from "../../../../clients/openstack/session.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { queryPortSecurity } from "../../../../program/checks/queryPortSecurity.ts";
import { defaultClusterState, problemPaths } from "../../../support/mockCloud.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const NOTHING = { enablesPortSecurity: false, problems: [] };

function query(state: StateResource[], network: object) {
  const session = { read: () => Promise.resolve({ networks: [network] }) } as unknown as CloudSession;
  return queryPortSecurity(createPlan(specOf(dualStack())), parseDeployedState(state), () => Promise.resolve(session));
}

test("a new cluster enables port security only if Neutron has the extension", async () => {
  assert.deepEqual(await query([], { port_security_enabled: true }), { enablesPortSecurity: true, problems: [] });
  assert.deepEqual(await query([], {}), NOTHING);
});

test("a deployed cluster keeps its networks, and needs the provider's port security only for a new port", async () => {
  const [state, network] = [defaultClusterState(), { port_security_enabled: false }];
  assert.deepEqual(await query(state, network), NOTHING);
  const { enablesPortSecurity, problems } = await query(
    state.filter(({ urn }) => !urn.includes("lb-dc3")),
    network,
  );
  assert.deepEqual([enablesPortSecurity, problemPaths(problems)], [false, ["external.network"]]);
});
