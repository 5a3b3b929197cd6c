import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { checkDiff } from "../../../../core/diff/checkDiff.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { findChangeProblems, testRefusedChange, ACCEPTED_QUORUM_RISK, SECRETS } from "../../../support/changes.ts";
import { dualStack, stackOnExistingHosts, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

/** A Nova scheduling error, as the OpenStack provider formats it. */
const NOVA_SCHEDULING_ERROR = `creating urn:pulumi:dev::ha-cluster::x$Instance::app-dc2-1: 1 error occurred:
\t* No valid host was found.

`;

describe("refused changes to a running cluster", () => {
  testRefusedChange(
    "renaming a service and its group at once",
    {
      now: dualStack({
        appServers: { store: {} },
        services: { store: { http: 80, https: 443, certificate: "www", servers: "store" } },
      }),
    },
    "services.store.servers",
    /every server behind `store` would be new/,
    /serversNamed: app/,
  );
  testRefusedChange(
    "renaming the customer",
    { now: dualStack({ customer: "acme" }) },
    "customer",
    /created as dev\. Renaming it to acme would replace all server groups/,
    /add `ha-cluster:clusterName: dev`/,
  );
  testRefusedChange(
    "changing clusterName",
    { now: dualStack({ customer: "dev", clusterName: "acme" }) },
    "clusterName",
    /created as dev/,
    /ha-cluster:clusterName: dev/,
  );
  testRefusedChange(
    "changing a datacenter's slot",
    {
      before: dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK }),
      now: dualStack({ datacenters: { dc1: { slot: 3 }, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK }),
    },
    "datacenters.dc1.slot",
    /would move \S+-dc1(-1)? from 198\.51\.100\.\d+ to 198\.51\.100\.\d+/,
    /remove the setting/,
  );
  testRefusedChange(
    "changing a group's slot",
    { now: dualStack({ appServers: { app: { slots: [2] } } }) },
    "appServers.app.slots",
    /would move app-dc\d-1 from 198\.51\.100\.3\d to 198\.51\.100\.6\d/,
    /remove the setting/,
  );
  testRefusedChange(
    "an internal network that does not contain the deployed one",
    { now: dualStack({ internal: { cidr: "198.51.100.0/25", vip: "198.51.100.1" } }) },
    "internal.cidr",
    /is deployed in 198\.51\.100\.0\/24/,
    /use 198\.51\.100\.0\/24 or a network that contains it/,
  );
  testRefusedChange(
    "an internal.builtAs that differs from the original network",
    { now: dualStack({ internal: { cidr: "198.51.100.0/23", builtAs: "198.51.101.0/24", vip: "198.51.100.1" } }) },
    "internal.builtAs",
    /is 198\.51\.101\.0\/24, but the network was created as 198\.51\.100\.0\/24/,
    /remove the setting/,
  );
  testRefusedChange(
    "shrinking the internal network in the same run that deletes servers in the removed range",
    {
      before: dualStack({
        internal: { cidr: "198.51.100.0/24", builtAs: "198.51.100.0/25", vip: "198.51.100.1" },
        appServers: { app: {}, more: { slots: [5] } },
      }),
      now: dualStack({ internal: { cidr: "198.51.100.0/25", vip: "198.51.100.1" } }),
    },
    "internal.cidr",
    /more-dc1-1 has 198\.51\.100\.153, which is outside/,
    /remove `more-dc1-1`, `more-dc2-1` and `more-dc3-1` and run `pulumi up` before/,
  );
  testRefusedChange(
    "renaming a datacenter",
    { now: dualStack({ datacenters: { dc1: {}, dc2: {}, ams: {} } }) },
    "datacenters.ams",
    /`dc3` would be deleted in the same run/,
    /keep the old name/,
  );
  testRefusedChange(
    "removing a datacenter without listing its database in mayDelete",
    { now: dualStack({ datacenters: { dc1: {}, dc3: {} }, quorumRisk: ACCEPTED_QUORUM_RISK }) },
    "datacenters.dc2",
    /dev-db-dc2 would be deleted with its copy of the data/,
    /ha-cluster:mayDelete: \[db-dc2\]/,
  );
  testRefusedChange(
    "a service whose servers would all be new",
    {
      now: dualStack({
        appServers: { web: {} },
        services: { web: { http: 80, https: 443, certificate: "www", servers: "web" } },
      }),
    },
    "services.web.servers",
    /every server behind `web` would be new/,
    /^if you renamed the group `app`, add `appServers\.web\.serversNamed: app` to keep its servers\. Otherwise, use two runs/,
  );
  testRefusedChange(
    "keeping a server that Nova failed to create",
    {
      now: dualStack(),
      state: (all) =>
        all
          .filter(({ urn }) => !urn.endsWith("::app-dc2-1-config"))
          .map((each) =>
            each.urn.endsWith("Instance::app-dc2-1") ? { ...each, initErrors: [NOVA_SCHEDULING_ERROR] } : each,
          ),
    },
    "appServers.app",
    /dev-app-dc2-1 could not be created: No valid host was found\.$/m,
    /\*\*:Instance::app-dc2-1/,
  );
  testRefusedChange(
    "resizing servers whose installed scripts cannot hand over first",
    {
      now: dualStack({ database: { flavor: "m1.medium" } }),
      state: (all) => all.map((each) => (each.urn.endsWith("-scripts") ? { ...each, inputs: { stdin: "" } } : each)),
    },
    "database.flavor",
    /`db-dc1`, `db-dc2` and `db-dc3` would be stopped, but the installed scripts cannot hand over first/,
    /first run `pulumi up` without this change/,
  );
  testRefusedChange(
    "changing a flavor while removing a datacenter",
    {
      now: dualStack({
        datacenters: { dc1: {}, dc3: {} },
        quorumRisk: ACCEPTED_QUORUM_RISK,
        mayDelete: ["db-dc2"],
        database: { flavor: "m1.medium" },
      }),
    },
    "database.flavor",
    /in the same run that removes a datacenter/,
    /use two runs/,
  );
  const another = { publicKey: new DerivedSecrets("another root secret, also 32 long").clientKey().publicKey };
  const CLUSTER = "ha-cluster:index:Cluster";
  const KEY_PAIR = "openstack:compute/keypair:Keypair";
  for (const [title, noted] of Object.entries<StateResource[]>({
    "a root secret that does not match the cluster's public key": [
      { urn: `urn:pulumi:dev::ha-cluster::${CLUSTER}::cluster`, type: CLUSTER, outputs: another },
    ],
    "a root secret that does not match the key pair created by an older release": [
      { urn: `urn:pulumi:dev::ha-cluster::${CLUSTER}$${KEY_PAIR}::keypair`, type: KEY_PAIR, outputs: another },
    ],
  }))
    testRefusedChange(
      title,
      { now: dualStack(), state: (all) => [...all, ...noted] },
      "rootSecret",
      /not the root secret of this cluster/,
      /restore the previous value/,
    );
  test("renaming all datacenters", () => {
    const problems = findChangeProblems({ now: dualStack({ datacenters: { a: {}, b: {}, c: {} } }) });
    assert.deepEqual(problems.map(({ path }) => path).sort(), [
      "datacenters.a",
      "datacenters.b",
      "datacenters.c",
      "services.web.servers",
    ]);
  });
  test("switching an OpenStack cluster to existing hosts", () => {
    const standing = parseDeployedState(stateOf(createPlan(specOf(dualStack()))));
    const planned = createPlan(specOf(stackOnExistingHosts()));
    const problems = checkDiff(planned, { mayDelete: [] }, SECRETS, standing, computeClusterChange(planned, standing));
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["machines.source"],
    );
  });
});

testRefusedChange(
  "changing the runtime of a deployed group is refused",
  { now: dualStack({ appServers: { app: { runtime: "php" } } }) },
  "appServers.app.runtime",
  /was changed, but the group's servers run a python release/,
  /restore the previous value\. To switch the runtime, add a new group/,
);
