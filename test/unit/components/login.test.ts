import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { sshFingerprint } from "../../../core/secrets/openssh.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

interface Connection {
  user: string;
  proxy?: { user: string };
}

/** Pulumi is mocked: these tests check only which commands are declared, and in which order. */
describe("changing the SSH user and the application port in one run", () => {
  const resources: { name: string; inputs: Record<string, unknown> }[] = [];
  const positionOf = (name: string): number => {
    const found = resources.findIndex((each) => each.name === name);
    assert.ok(found >= 0, name);
    return found;
  };
  const users = (name: string): (string | undefined)[] => {
    const { value } = resources[positionOf(name)]!.inputs["connection"] as { value: Connection };
    return [value.user, value.proxy?.user];
  };

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ type, name, inputs }) => {
        // A server's component has the same name as its instance.
        const server = type === "openstack:compute/instance:Instance" ? `server ${name}` : name;
        resources.push({ name: server, inputs: inputs as Record<string, unknown> });
        return { id: `id-of-${name}`, state: { ...(inputs as object), name } };
      },
      call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
    });
    const { Cluster } = await import("../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      const standing = parseDeployedState(stateOf(createPlan(specOf(dualStack()))));
      const ssh = { user: "ops", allowedFrom: ["192.0.2.0/24"] };
      const planned = createPlan(specOf(dualStack({ ssh, appServers: { app: { port: 9000 } } })));
      new Cluster("cluster", {
        plan: planned,
        secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, standing),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  test("the old SSH user authorizes the new one, which runs all later commands", () => {
    assert.deepEqual(users("lb-dc1-login"), ["debian", undefined]);
    assert.deepEqual(users("lb-dc1-scripts"), ["ops", undefined]);
    // By this point the jump host accepts both users.
    assert.deepEqual(users("db-dc1-login"), ["debian", "ops"]);
    assert.deepEqual(users("db-dc1-config"), ["ops", "ops"]);
    for (const id of ["lb-dc1", "db-dc1", "app-dc1-1"]) {
      assert.ok(
        positionOf(`${id}-login`) < positionOf(`server ${id}`),
        "the user is authorized before the server can be stopped",
      );
      assert.ok(positionOf(`server ${id}`) < positionOf(`${id}-scripts`));
    }
    const { create, stdin } = resources[positionOf("lb-dc1-login")]!.inputs as Record<string, string>;
    assert.match(create!, /^sudo -n timeout -k 10 60 sh -s -- ops 'ssh-ed25519 \S+ \S+' # debian lets ops in$/);
    assert.match(stdin!, /^#!\/bin\/sh\n# login\.sh/);
    assert.match(
      String(resources[positionOf("lb-dc1-scripts")]!.inputs["create"]),
      /^sudo -n timeout -k 300 900 sh \.ha-cluster-scripts load-balancer [0-9a-f]{12} # as ops$/,
    );
  });

  test("applications serve both ports before the first load balancer is updated, and only the new port after the last", () => {
    // The new SSH user is not authorized yet.
    assert.deepEqual(users("app-dc1-1-between"), ["debian", "debian"]);
    const text = (name: string): string => String(resources[positionOf(name)]!.inputs["stdin"]);
    assert.match(text("app-dc1-1-between"), /LISTEN_PORT=9000\n[^]*tcp dport 8080 redirect to :9000\n/);
    assert.doesNotMatch(text("app-dc1-1-config"), /redirect to/);
    const order = [
      ...["app-dc3-1-between", "app-dc2-1-between", "app-dc1-1-between"],
      ...["lb-dc3-config", "lb-dc2-config", "lb-dc1-config", "ports-pause"],
      ...["app-dc3-1-config", "app-dc2-1-config", "app-dc1-1-config"],
    ].map(positionOf);
    assert.deepEqual(
      order,
      [...order].sort((a, b) => a - b),
    );
    assert.ok(
      positionOf("app-ipv4-tcp-9000-from-198.51.100.11/32") < order[0]!,
      "the security group opens the new port first",
    );
  });

  test("a new server is created with the new SSH user", () => {
    const { metadata, userData } = resources[positionOf("server app-dc1-1")]!.inputs;
    const { value } = userData as { value: string };
    const first = sshFingerprint(/"ed25519_public":"([^"]+)"/.exec(value)![1]!);
    assert.deepEqual(metadata, { sshUser: "ops", "ha-cluster-customer": "dev", "ha-cluster-first-host-key": first });
    const cloudConfig = JSON.parse(value.replace("#cloud-config\n", "")) as {
      users: [string, { name: string; ssh_authorized_keys: string[] }];
      bootcmd: [string[]];
    };
    // The Neutron subnet may still have the gateway that it was created with.
    assert.ok(cloudConfig.bootcmd[0].includes("198.51.100.1"));
    assert.deepEqual([cloudConfig.users[0], cloudConfig.users[1].name], ["default", "ops"]);
    assert.match(cloudConfig.users[1].ssh_authorized_keys.join(), /^ssh-ed25519 \S+ ha-cluster$/);
  });
});
