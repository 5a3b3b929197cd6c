import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, beforeEach, test, describe } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { CloudSession } from "../../../../clients/openstack/session.ts";
import { until } from "../../../../clients/process/poll.ts";
import { computeClusterChange, type Change } from "../../../../core/diff/change.ts";
import type { ZoneCapacity } from "../../../../core/diff/zoneMoves.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { probeZoneCapacity } from "../../../../program/cloud/probeZoneCapacity.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

/* Tests the Nova requests that probe a zone's capacity, and that no probe server remains. */

interface Probe {
  id: string;
  name: string;
  status: string;
  metadata: Record<string, string>;
  fault?: { message: string };
  networks?: string;
  availability_zone?: string;
  flavorRef?: string;
  imageRef?: string;
  group?: string;
}

/** The state of a minimal fake Nova and Keystone. */
const nova = {
  servers: new Map<string, Probe>(),
  made: [] as Probe[],
  /** The outcome of creating a server in each zone. By default, it becomes ACTIVE after a while. */
  fates: {} as Record<string, string>,
  /** How many servers fit in each zone. Unlimited by default. */
  places: {} as Record<string, number>,
  refusal: undefined as string | undefined,
  /** How many more times a server is listed after its deletion. */
  lingering: 0,
  /** Called before each request is handled. The request waits for the result. */
  onRequest: undefined as ((method: string) => Promise<unknown> | undefined) | undefined,
};

let http: Server;
let url: string;

before(async () => {
  await pulumi.runtime.setMocks({
    newResource: () => {
      throw new Error("nothing is made");
    },
    call: ({ inputs }) => ({ id: `flavor-${(inputs as { name: string }).name}` }),
  });
  http = createServer((request, response) => {
    let text = "";
    request.on("data", (chunk: Buffer) => (text += chunk.toString()));
    request.on("end", () => void Promise.resolve(nova.onRequest?.(request.method!)).then(respond));
    const respond = (): void => {
      const log = (code: number, body?: object): void => {
        response.writeHead(code, { "X-Subject-Token": "token" });
        response.end(body && JSON.stringify(body));
      };
      const path = request.url!;
      const id = /^\/nova\/servers\/([^/?]+)$/.exec(path)?.[1];
      if (path.endsWith("/auth/tokens")) {
        const endpoints = [{ interface: "public", region: "r", url: `${url}/nova` }];
        log(201, { token: { catalog: [{ type: "compute", endpoints }] } });
      } else if (request.method === "POST") {
        if (request.headers["x-openstack-nova-api-version"] !== "2.37") {
          log(400);
          return;
        }
        if (nova.refusal !== undefined) {
          log(403, { forbidden: { code: 403, message: nova.refusal } });
          return;
        }
        const body = JSON.parse(text) as { server: Omit<Probe, "id">; "os:scheduler_hints": { group: string } };
        const made = { ...body.server, id: `probe-${nova.made.length + 1}`, status: "BUILD" };
        nova.made.push({ ...made, group: body["os:scheduler_hints"].group });
        nova.servers.set(made.id, made);
        log(202, { server: { id: made.id } });
      } else if (id !== undefined && !nova.servers.has(id)) {
        log(404);
      } else if (request.method === "DELETE") {
        const lingering = nova.lingering;
        if (lingering === 0) nova.servers.delete(id!);
        else nova.servers.get(id!)!.status = "DELETED";
        log(204);
      } else if (path.startsWith("/nova/servers/detail?name=")) {
        const servers = [...nova.servers.values()];
        if (nova.lingering > 0 && --nova.lingering === 0)
          for (const each of servers) if (each.status === "DELETED") nova.servers.delete(each.id);
        log(200, { servers });
      } else {
        const found = nova.servers.get(id!)!;
        log(200, { server: { ...found } });
        const zone = found.availability_zone!;
        const there = [...nova.servers.values()].filter(
          (each) => each.availability_zone === zone && each.status === "ACTIVE" && each.id !== found.id,
        );
        const fault = nova.fates[zone] ?? (there.length < (nova.places[zone] ?? Infinity) ? undefined : NO_VALID_HOST);
        Object.assign(
          found,
          fault === undefined ? { status: "ACTIVE" } : { status: "ERROR", fault: { message: fault } },
        );
      }
    };
  });
  await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
});
after(() => http.close());

beforeEach(() => {
  nova.servers.clear();
  nova.made.length = 0;
  nova.fates = {};
  nova.places = {};
  nova.refusal = undefined;
  nova.lingering = 0;
  nova.onRequest = undefined;
});

const NO_VALID_HOST = "No valid host was found. There are not enough hosts available.";

function swapZones(zoneCapacity: ZoneCapacity, mayReplace = ["lb-dc1", "lb-dc2"]): Change {
  const standing = parseDeployedState(stateOf(createPlan(specOf(dualStack()))));
  const datacenters = { dc1: { availabilityZone: "dc2" }, dc2: { availabilityZone: "dc1" }, dc3: {} };
  const spec = specOf(dualStack({ datacenters, mayReplace }));
  const zones = Object.fromEntries(standing.servers.map(({ id, zone }) => [id, zone]));
  const cloud = { images: { "debian-12": "id-of-debian-12" }, zones, zoneCapacity };
  return computeClusterChange(
    createPlan(spec),
    standing,
    { mayDelete: [], mayReplace: spec.mayReplace, mayRepair: [] },
    cloud,
  );
}

let logins = 0;

function runProbe(changeWith = swapZones) {
  const serverGroups = { "load-balancer": "group-of-balancers", database: "group-of-databases" };
  const open = (): Promise<CloudSession> => {
    logins++;
    return CloudSession.open({ auth: { auth_url: url }, interface: "public" });
  };
  return probeZoneCapacity({ serverGroups }, "dev", changeWith, open, 1);
}

describe("the zone capacity probe", () => {
  test("creates and deletes a server like the one that will move, in the same server group and without a port", async () => {
    nova.lingering = 3;
    const { zoneCapacity, problems } = await runProbe();
    assert.deepEqual(problems, []);
    assert.deepEqual(zoneCapacity, { "load-balancer dc1": true });
    const [{ id, ...probe }, ...others] = nova.made as [Probe];
    assert.deepEqual(others, []);
    assert.deepEqual(probe, {
      name: "dev-lb-dc2-room",
      status: "BUILD",
      imageRef: "id-of-debian-12",
      flavorRef: "flavor-m1.small",
      availability_zone: "dc1",
      networks: "none",
      metadata: { "ha-cluster-room": "dev" },
      group: "group-of-balancers",
    });
    assert.equal(nova.servers.has(id), false);
    assert.equal(nova.lingering, 0, "the probe waits until its server is gone and the capacity is free again");
  });

  test("tries one zone after another until one has capacity", async () => {
    nova.fates = { dc1: NO_VALID_HOST };
    assert.deepEqual((await runProbe()).zoneCapacity, { "load-balancer dc1": false, "load-balancer dc2": true });
    nova.fates = {
      dc1: NO_VALID_HOST,
      dc2: "Exceeded maximum number of retries. Anti-affinity instance group policy was violated.",
    };
    const { zoneCapacity, problems } = await runProbe();
    assert.deepEqual(problems, []);
    assert.deepEqual(
      swapZones(zoneCapacity)
        .zoneMoves.blocked.map(({ planned }) => planned.id)
        .sort(),
      ["lb-dc1", "lb-dc2"],
    );
    assert.equal(nova.servers.size, 0);
  });

  test("tests load balancers and databases together, because a zone may have capacity for only one", async () => {
    const both = (zoneCapacity: ZoneCapacity): Change =>
      swapZones(zoneCapacity, ["lb-dc1", "lb-dc2", "db-dc1", "db-dc2"]);
    nova.places = { dc1: 2, dc2: 0 };
    assert.deepEqual((await runProbe(both)).zoneCapacity, { "load-balancer dc1": true, "database dc1": true });
    nova.places = { dc1: 1, dc2: 0 };
    assert.deepEqual((await runProbe(both)).zoneCapacity, {
      "load-balancer dc1": true,
      "database dc1": false,
      "database dc2": false,
    });
    nova.places = { dc1: 1, dc2: 1 };
    assert.deepEqual((await runProbe(both)).zoneCapacity, {
      "load-balancer dc1": true,
      "database dc1": false,
      "database dc2": true,
    });
    assert.equal(nova.servers.size, 0);
  });

  test("reports Nova's error if creating the server fails for a reason other than capacity", async () => {
    nova.refusal = "Quota exceeded for instances: Requested 1, but already used 9 of 9 instances";
    const [problem] = (await runProbe()).problems;
    assert.equal(problem!.path, "datacenters.dc2.availabilityZone");
    assert.match(
      problem!.cause,
      /^would move lb-dc2 to dc1 together with `lb-dc1`, but .* failed with HTTP 403: Quota exceeded for instances/,
    );
    nova.refusal = undefined;
    nova.fates = { dc1: "Build of instance aborted: disk full" };
    assert.match(
      (await runProbe()).problems[0]!.cause,
      /could not be probed: .* is in state ERROR: Build of instance aborted: disk full$/,
    );
    assert.equal(nova.servers.size, 0);
  });

  test("first deletes the probe servers of a killed run, and leaves other servers alone", async () => {
    const server = (id: string, name: string, metadata = {}): Probe => ({ id, name, status: "ACTIVE", metadata });
    nova.servers.set("left", server("left", "dev-lb-dc1-room", { "ha-cluster-room": "dev" }));
    nova.servers.set("other", server("other", "acme-lb-dc1-room", { "ha-cluster-room": "acme" }));
    nova.servers.set("theirs", server("theirs", "dev-lb-dc1-room"));
    await runProbe();
    assert.deepEqual([...nova.servers.keys()], ["other", "theirs"]);
  });

  for (const [phase, method, probes] of [
    ["creates", "POST", 1],
    ["starts", "GET", 2],
    ["deletes", "DELETE", 2],
  ] as const)
    test(`on Ctrl-C while Nova ${phase} a probe, deletes all probes without waiting for a read, and stops`, async () => {
      nova.fates = { dc1: NO_VALID_HOST };
      let deleted: Promise<unknown> | undefined;
      nova.onRequest = (received) => {
        if (!deleted && received === method && nova.made.length === probes) {
          deleted = until(
            "the probes are deleted",
            () => Promise.resolve(nova.made.length === 2 && nova.servers.size === 0),
            Boolean,
            { seconds: 20 },
          );
          process.emit("SIGINT");
        }
        return received === "GET" ? deleted?.catch(() => undefined) : undefined;
      };
      assert.match((await runProbe()).problems[0]!.cause, /interrupted$/);
      await deleted;
      assert.equal(process.listenerCount("SIGINT"), 0);
    });

  test("is skipped if every server moves to an unoccupied zone", async () => {
    const before = logins;
    const asked = await runProbe((zoneCapacity) => ({
      ...swapZones(zoneCapacity),
      zoneMoves: { steps: [], unprobed: [], blocked: [] },
    }));
    assert.deepEqual(asked, { zoneCapacity: {}, problems: [] });
    assert.equal(logins, before);
  });
});
