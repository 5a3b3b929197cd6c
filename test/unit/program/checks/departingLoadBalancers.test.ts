import assert from "node:assert/strict";
import { type AddressInfo, createServer } from "node:net";
import { describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { type Change, computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { decommissionDepartingServers } from "../../../../components/decommission.ts";
import { probeTcpPort, checkDepartingLoadBalancers } from "../../../../program/checks/departingLoadBalancers.ts";
import type { SshConnection } from "../../../../components/machines/machine.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { ACCEPTED_QUORUM_RISK } from "../../../support/changes.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

/** The change that results from removing dc3. */
function changeWith(declaredLost: string[]): Change {
  const standing = parseDeployedState(stateOf(createPlan(specOf(dualStack()))));
  const planned = createPlan(
    specOf(dualStack({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK })),
  );
  return computeClusterChange(planned, standing, { ...NO_OPERATOR_OVERRIDES, lostServers: declaredLost });
}

/** The servers that are decommissioned, each with its SSH route. */
async function decommissionRoutes(change: Change): Promise<Record<string, string>> {
  const ways: Record<string, string> = {};
  await pulumi.runtime.setMocks({
    newResource: ({ name, inputs }) => {
      const { connection } = inputs as { connection?: { value: { host: string; proxy?: { host: string } } } };
      if (connection)
        ways[name] = [connection.value.host, connection.value.proxy?.host ?? []].flat().join(" by way of ");
      return { id: name, state: inputs as object };
    },
    call: ({ inputs }) => inputs as object,
  });
  await pulumi.runtime.runInPulumiStack(() => {
    const door = (_: unknown, way: Pick<SshConnection, "host" | "jump">): SshConnection =>
      ({ user: "debian", ...way }) as SshConnection;
    decommissionDepartingServers(change, door, { parent: new pulumi.ComponentResource("test:index:Parent", "parent") });
    return Promise.resolve({});
  });
  await pulumi.runtime.disconnect();
  return ways;
}

describe("removing a datacenter", () => {
  const [balancer, database] = ["203.0.113.13", "198.51.100.23"];

  test("decommissions its servers, except those declared lost", async () => {
    const all = { "lb-dc3-farewell": balancer, "db-dc3-farewell": `${database} by way of ${balancer}` };
    assert.deepEqual(await decommissionRoutes(changeWith([])), all);
    assert.deepEqual(await decommissionRoutes(changeWith(["db-dc3"])), { "lb-dc3-farewell": balancer });
    assert.deepEqual(await decommissionRoutes(changeWith(["lb-dc3"])), {
      "db-dc3-farewell": `${database} by way of 203.0.113.12`,
    });
    assert.deepEqual(await decommissionRoutes(changeWith(["lb-dc3", "db-dc3"])), {});
  });

  test("marks lost servers in the summary, and ignores a remaining server that is declared lost", () => {
    const change = changeWith(["db-dc3", "lb-dc1"]);
    assert.deepEqual(change.unreachable, ["db-dc3"]);
    const lines = summarizeDiff(change, parseDeployedState(stateOf(createPlan(specOf(dualStack())))), {});
    const line = "db-dc3: DELETED at the end, with its copy of the data; it is lost, so it is not decommissioned first";
    assert.ok(
      lines.some((each) => each.endsWith(line)),
      lines.join("\n"),
    );
  });

  test("is refused if its load balancer is unreachable but not declared lost, or declared lost but running", async () => {
    const lost = ["lb-dc3", "db-dc3"];
    const problems = async (declaredLost: string[], answers: "open" | "refused" | "none"): Promise<string[]> =>
      (await checkDepartingLoadBalancers(changeWith(declaredLost), () => Promise.resolve(answers))).map(
        ({ path, cause, hint }) => `${path} ${cause} ${hint}`,
      );
    assert.deepEqual(await problems([], "open"), []);
    assert.deepEqual(await problems(lost, "none"), []);
    const [silent] = await problems([], "none");
    assert.match(
      silent!,
      /^datacenters\.dc3 .*dev-lb-dc3 does not answer.*`HA_CLUSTER_LOST_SERVERS=db-dc3,lb-dc3 pulumi up`$/,
    );
    for (const answers of ["open", "refused"] as const)
      assert.match((await problems(lost, answers))[0]!, /dev-lb-dc3 is running .*`openstack server stop dev-lb-dc3`$/);
  });

  test("probeTcpPort distinguishes an open port from a refused connection", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await new Promise((resolve) => server.once("listening", resolve));
    const { port } = server.address() as AddressInfo;
    assert.equal(await probeTcpPort("127.0.0.1", port), "open");
    await new Promise((resolve) => server.close(resolve));
    assert.equal(await probeTcpPort("127.0.0.1", port), "refused");
  });
});
