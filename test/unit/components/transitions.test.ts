import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

interface Connection {
  host: string;
  proxy?: Connection;
}

describe("load balancers that move to another external network", () => {
  const registered: string[] = [];
  const seen = new Map<string, Record<string, unknown>>();

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ name, inputs }) => {
        registered.push(name);
        seen.set(name, inputs as Record<string, unknown>);
        return { id: `id-of-${name}`, state: { ...(inputs as object), name } };
      },
      call: ({ inputs }) => ({ ...(inputs as object), id: `id-of-${JSON.stringify(inputs)}` }),
    });
    const { Cluster } = await import("../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      const external = {
        ipv4: { cidr: "192.0.2.0/24", gateway: "192.0.2.1", former: "203.0.113.0/24" },
        ipv6: { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1", former: "2001:db8:45::/48" },
        vipRanges: ["203.0.113.96/28", "2001:db8:45:67bb::/64"],
      };
      const planned = createPlan(specOf(dualStack({ external })));
      new Cluster("cluster", {
        plan: planned,
        secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState(stateOf(createPlan(specOf(dualStack()))))),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  test("all get their new addresses before any releases its old ones, one server at a time and in Neutron first", () => {
    const turns = registered.filter((name) => /^lb-dc\d-(between|external|config)$/.test(name));
    const balancers = ["lb-dc3", "lb-dc2", "lb-dc1"];
    assert.deepEqual(turns, [
      ...balancers.map((id) => `${id}-between`),
      ...balancers.flatMap((id) => [`${id}-external`, `${id}-config`]),
    ]);
    assert.deepEqual(
      (seen.get("lb-dc1-external")!.fixedIps as { ipAddress: string }[]).map(({ ipAddress }) => ipAddress),
      ["192.0.2.11", "2001:db8:46:b::1"],
    );
  });

  test("SSH uses the old address until a server has both, and the new address afterwards", () => {
    const way = (name: string): string[] => {
      // Mocks receive secrets in Pulumi's wire format.
      const { value } = seen.get(name)!.connection as { value: Connection };
      const hosts = [];
      for (let at: Connection | undefined = value; at; at = at.proxy) hosts.push(at.host);
      return hosts;
    };
    assert.deepEqual(["lb-dc1-between", "lb-dc1-scripts", "lb-dc1-config", "app-dc1-1-config"].map(way), [
      ["203.0.113.11"],
      ["192.0.2.11"],
      ["192.0.2.11"],
      ["198.51.100.31", "192.0.2.11"],
    ]);
  });

  test("during the move, the old addresses have no route, and peers are probed at both addresses", () => {
    const text = seen.get("lb-dc1-between")!.stdin as string;
    assert.match(text, /^eth0 192\.0\.2\.11\/24 192\.0\.2\.1$/m);
    assert.match(text, /^eth0 2001:db8:46:b::1\/48 2001:db8:46::1$/m);
    assert.match(text, /^eth0 203\.0\.113\.11\/24 -$/m);
    assert.match(text, /^eth0 2001:db8:45:b::1\/48 -$/m);
    assert.match(text, /^external-ipv6 2001:db8:46:b::1 2001:db8:46::1 2001:db8:46:c::1 2001:db8:46:d::1$/m);
    assert.match(text, /^external-ipv6 2001:db8:45:b::1 - 2001:db8:45:c::1 2001:db8:45:d::1$/m);
    assert.match(text, /^external-ipv4 203\.0\.113\.11 - 203\.0\.113\.12 203\.0\.113\.13$/m);
    assert.doesNotMatch(seen.get("lb-dc1-config")!.stdin as string, /203\.0\.113\.1[123]\b|2001:db8:45:[bcd]::/);
  });
});
