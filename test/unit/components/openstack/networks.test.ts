import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

interface Resource {
  type: string;
  name: string;
  inputs: Record<string, unknown>;
}

describe("an internal network that was enlarged from its upper half", () => {
  const seen = new Map<string, Resource>();
  const inputs = (name: string): Record<string, unknown> => seen.get(name)!.inputs;

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ type, name, inputs }) => {
        const values = inputs as Record<string, unknown>;
        seen.set(name, { type, name, inputs: values });
        return { id: `${name}-id`, state: { ...values, name, macAddress: `${name}-mac`, mtu: 1450 } };
      },
      call: ({ token, inputs }) => ({ ...(inputs as object), id: token, mtu: 1500 }),
    });
    const { Cluster } = await import("../../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      const internal = { cidr: "198.51.100.0/24", builtAs: "198.51.100.128/25", vip: "198.51.100.129" };
      const planned = createPlan(specOf(dualStack({ internal, appServers: { app: {}, more: { slots: [5] } } })));
      new Cluster("cluster", {
        plan: planned,
        secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState([])),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  test("consists of two subnets without a gateway, which load balancers would use as their default route", () => {
    const subnets = [...seen.values()].filter(({ type }) => type === "openstack:networking/subnet:Subnet");
    assert.deepEqual(
      subnets.map(({ name, inputs: { cidr, gatewayIp, noGateway } }) => [name, cidr, gatewayIp, noGateway]),
      [
        ["internal-ipv4", "198.51.100.128/25", undefined, true],
        ["internal-ipv4-2", "198.51.100.0/25", undefined, true],
      ],
    );
  });

  test("places each server in the subnet that contains its address", () => {
    assert.deepEqual(inputs("db-dc1-internal").fixedIps, [
      { subnetId: "internal-ipv4-id", ipAddress: "198.51.100.149" },
    ]);
    assert.deepEqual(inputs("more-dc1-1-internal").fixedIps, [
      { subnetId: "internal-ipv4-2-id", ipAddress: "198.51.100.25" },
    ]);
  });

  test("configures the prefix of the whole network once, at each server's first boot", () => {
    const scriptArguments = (name: string): string => {
      // Mocks receive secrets in Pulumi's wire format.
      const { value } = inputs(name).userData as { value: string };
      const [, json] = /^#cloud-config\n(.*)\n$/.exec(value)!;
      const { bootcmd } = JSON.parse(json!) as { bootcmd: string[][] };
      assert.deepEqual(bootcmd[0]!.slice(0, 2), ["cloud-init-per", "instance"]);
      return bootcmd[0]!.slice(bootcmd[0]!.indexOf("first-boot-network.sh") + 1).join(" ");
    };
    assert.equal(
      scriptArguments("more-dc1-1"),
      "198.51.100.25/25 198.51.100.25/24 198.51.100.129 more-dc1-1-internal-mac eth0 1450",
    );
    assert.match(scriptArguments("lb-dc1"), / - lb-dc1-external-mac eth0 1500 lb-dc1-internal-mac eth1 1450$/);
  });
});
