import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { ALL_SECRETS } from "../../../support/changes.ts";
import { stackOnExistingHosts, specOf } from "../../../support/specs.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

interface RegisteredResource {
  type: string;
  name: string;
  inputs: Record<string, unknown>;
}

describe("resource graph of load balancers on existing hosts", () => {
  const resources: RegisteredResource[] = [];

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ type, name, inputs }) => {
        resources.push({ type, name, inputs: inputs as Record<string, unknown> });
        return { id: `${name}-id`, state: { ...(inputs as object), name } };
      },
      call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
    });
    const { Cluster } = await import("../../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      const planned = createPlan(specOf(stackOnExistingHosts()));
      new Cluster("cluster", {
        plan: planned,
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState([])),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
        secrets: ALL_SECRETS,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  const commands = (suffix: string): RegisteredResource[] =>
    resources.filter(({ type, name }) => type === "command:remote:Command" && name.endsWith(suffix));

  test("no cloud resource is created or queried", () => {
    assert.deepEqual(
      resources.filter(({ type }) => type.includes("openstack")),
      [],
    );
  });

  test("only the adoption resource has a delete command, and nothing triggers its replacement", () => {
    assert.equal(commands("-adoption").length, 3);
    for (const { inputs } of commands("-adoption")) {
      assert.match(String(inputs.delete), /leave\.sh$/);
      assert.equal(inputs.triggers, undefined);
    }
    for (const suffix of ["-scripts", "-secrets", "-config"]) {
      assert.equal(commands(suffix).length, 3);
      for (const { inputs } of commands(suffix)) assert.equal(inputs.delete, undefined);
    }
  });

  test("only the managed files are pushed, and adoption saves the original of each", () => {
    const paths = (text: string): string[] => [...text.matchAll(/^==> (\/\S+) /gm)].map(([, path]) => path!);
    const { inputs } = commands("-config")[0]!;
    const pushed = paths(String(inputs.stdin));
    assert.deepEqual(pushed, [
      "/etc/ha-cluster/addresses",
      "/etc/ha-cluster/checker",
      "/etc/ha-cluster/listeners",
      "/etc/ha-cluster/networks",
      "/etc/ha-cluster/outliers",
      "/etc/ha-cluster/vips",
      "/etc/haproxy/draining.lua",
      "/etc/haproxy/haproxy.cfg",
      "/etc/haproxy/maintenance.acl",
      "/etc/haproxy/maintenance.lua",
      "/etc/keepalived/keepalived.conf",
      "/etc/network/interfaces.d/ha-cluster",
      "/etc/systemd/system/ha-cluster-checker.service",
      "/etc/systemd/system/ha-cluster-outliers.service",
      "/etc/systemd/system/keepalived.service.d/ha-cluster.conf",
    ]);
    const kept = String(commands("-adoption")[0]!.inputs.stdin);
    for (const path of [...pushed, "/etc/keepalived/password.conf", "/etc/haproxy/certs/www.pem"])
      assert.ok(kept.includes(`OURS=${path}\n`), path);
  });

  test("the existing VRRP password is sent only as a secret", () => {
    for (const { name, inputs } of resources.filter(({ type }) => type === "command:remote:Command")) {
      const open = JSON.stringify({ ...inputs, connection: undefined });
      assert.equal(open.includes("hunter2"), name.endsWith("-secrets"), name);
    }
  });
});
