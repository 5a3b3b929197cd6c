import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { type Release, addReleasePathsToPlan } from "../../../core/tiers/app/release.ts";
import { ALL_SECRETS } from "../../support/changes.ts";
import { appHost, stackOnExistingHosts, specOf } from "../../support/specs.ts";
import { stateOfHosts } from "../../support/state.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

const JUMP = {
  host: "203.0.113.9",
  user: "ops",
  hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f",
};

const stack = (...names: string[]) =>
  createPlan(
    specOf(
      stackOnExistingHosts("debian-12", {
        appServers: {
          app: {
            hosts: Object.fromEntries(
              names.map((name) => [name, appHost(30 + Number(name.slice(-1)), { jump: JUMP })]),
            ),
          },
        },
      }),
    ),
  );

describe("resource graph of applications on existing hosts", () => {
  const inputs = new Map<string, Record<string, unknown>>();
  const waits = new Map<string, string[]>();

  before(async () => {
    await pulumi.runtime.setMocks({
      newResource: ({ name, inputs: its }) => {
        inputs.set(name, its as Record<string, unknown>);
        return { id: `${name}-id`, state: { ...(its as object), name } };
      },
      call: ({ token, inputs: its }) => ({ ...(its as object), id: token }),
    });
    const { Cluster } = await import("../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      // Pulumi's mocks do not receive resource options, so record them here.
      pulumi.runtime.registerStackTransformation(({ name, opts }) => {
        waits.set(
          name,
          ([opts.dependsOn ?? []].flat() as { __name?: string }[]).map((each) => String(each.__name)),
        );
        return undefined;
      });
      const packed = () => Promise.resolve({ path: import.meta.filename, sha256: "5ha", kib: 5 });
      const app: Release = {
        from: "shop",
        path: "releases/shop-1",
        files: "",
        archive: { kind: "tar", kib: 12, packed },
      };
      const planned = addReleasePathsToPlan(stack("web1", "web2", "web3"), { app });
      for (const node of planned.appServers) node.jobs = { tick: { schedule: "@daily", command: "true" } };
      new Cluster("cluster", {
        plan: planned,
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState(stateOfHosts(stack("web1", "web2")))),
        begun: { number: 1, left: {}, steps: [], made: [] },
        releases: { app },
        mayDestroy: false,
        secrets: ALL_SECRETS,
      });
      return Promise.resolve({});
    });
    await pulumi.runtime.disconnect();
  });

  test("each host gets an adoption resource, which releases it on delete, before any secret or release is uploaded", () => {
    for (const id of ["app-web1", "app-web2", "app-web3"]) {
      assert.match(String(inputs.get(`${id}-adoption`)!["delete"]), /leave\.sh$/);
      for (const what of ["secrets", "release-room"]) assert.ok(waits.get(`${id}-${what}`)!.includes(`${id}-adoption`));
      assert.equal(inputs.get(`${id}-config`)!["delete"], undefined);
    }
  });

  test("deployed hosts are updated first, then a new host, then the load balancers", () => {
    assert.deepEqual(waits.get("app-web2-copy"), []);
    assert.deepEqual(waits.get("app-web1-copy"), ["app-web2-config"]);
    assert.deepEqual(waits.get("app-web3-copy"), ["app-web1-config"]);
    assert.deepEqual(waits.get("lb-dc3-copy"), ["app-web2-config", "app-web1-config", "app-web3-config"]);
    assert.deepEqual(waits.get("lb-dc2-copy"), ["lb-dc3-config"]);
  });

  test("each host tests its peers' election port once all hosts and load balancers are deployed", () => {
    assert.match(
      String(inputs.get("app-web1-election-ports")!["create"]),
      /check-election-ports\.sh( 198\.51\.100\.3[23]){2}$/,
    );
    for (const name of ["app-web3-config", "lb-dc1-config"])
      assert.ok(waits.get("app-web1-election-ports")!.includes(name), name);
  });

  test("only application files are pushed, and adoption saves the original of every pushed path", () => {
    const paths = [...String(inputs.get("app-web1-config")!["stdin"]).matchAll(/^==> (\/\S+) /gm)].map(
      ([, path]) => path!,
    );
    assert.deepEqual(
      paths.filter(
        (path) => !/^\/(etc\/ha-cluster|etc\/app|srv\/app)\/|\/app[^/]*\.(service|socket|timer)|gunicorn/.test(path),
      ),
      [],
    );
    const facts = String(inputs.get("app-web1-adoption")!["stdin"]);
    for (const path of [...paths, "/etc/ha-cluster/secrets/app.env"]) assert.ok(facts.includes(`OURS=${path}\n`), path);
    assert.match(facts, /^ROLE=app-server\nRELEASE=debian-12\nADDRESS=198\.51\.100\.31\nPORTS=8080 9201 920 9202\n/);
  });

  test("application hosts get no DATABASE_ variables when the stack does not manage the database", () => {
    for (const [name, its] of inputs) {
      if (name.startsWith("app-")) assert.doesNotMatch(JSON.stringify({ ...its, connection: undefined }), /DATABASE_/);
    }
  });
});
