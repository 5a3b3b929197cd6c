import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import type { CloudSession } from "../../../../clients/openstack/session.ts";
import type { Problem } from "../../../../core/config/problems.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { queryPortSecurity } from "../../../../program/checks/cloudResources.ts";
import {
  BOOKWORM,
  cloud,
  defaultClusterState,
  findCloudProblems,
  installCloudMocks,
  problemPaths,
  setMockImages,
  SUBNETS,
  TRIXIE,
  vipPortResource,
} from "../../../support/mockCloud.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";

before(installCloudMocks);

test("an unchanged stack file passes the cloud checks", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(await findCloudProblems({}), []);
});

test("a database cannot skip an OS release, if the image metadata names the release", async () => {
  setMockImages(BOOKWORM, { ...TRIXIE, os_version: "14" });
  const [problem, ...others] = await findCloudProblems({
    image: "next",
    mayReplace: ["db-dc3", "app-dc1-1", "lb-dc1"],
  });
  assert.deepEqual(others, []);
  assert.equal(problem!.path, "database.image");
  assert.match(
    problem!.cause,
    /^next is debian 14, but dev-db-dc\d runs a different release, so db-dc3 could not exchange data/,
  );
  setMockImages(BOOKWORM, BOOKWORM);
  assert.deepEqual(await findCloudProblems({ image: "next", mayReplace: ["db-dc3"] }), []);
  for (const [old, next] of [
    [undefined, TRIXIE],
    [BOOKWORM, undefined],
    [{ ...BOOKWORM, os_version: "12.7" }, BOOKWORM],
    [BOOKWORM, { ...BOOKWORM, os_version: "12.7" }],
  ] as const) {
    setMockImages(old, next);
    assert.deepEqual(await findCloudProblems({ image: "next", mayReplace: ["db-dc3"] }), []);
  }
});

test("only Debian's minor versions count as one OS release: Ubuntu 22.04 and 22.10 are different releases", async () => {
  setMockImages({ os_distro: "ubuntu", os_version: "22.10" }, { os_distro: "ubuntu", os_version: "22.04" });
  assert.deepEqual(problemPaths(await findCloudProblems({ image: "next", mayReplace: ["db-dc3"] })), [
    "database.image",
  ]);
});

test("recreating a lost database cannot start an OS upgrade, but a first deployment can use any image", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const lost = defaultClusterState().filter(({ urn }) => !/::db-dc2(-config|-scripts)?$/.test(urn));
  assert.deepEqual(problemPaths(await findCloudProblems({ image: "next" }, lost)), ["database.image"]);
  assert.deepEqual(await findCloudProblems({ database: { image: "debian-12" }, image: "next" }, lost), []);
  assert.deepEqual(await findCloudProblems({ image: "next" }, []), []);
});

test("a database on a different OS release than its peers can return to their release", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const drift = defaultClusterState().map((each) =>
    each.urn.endsWith(":Instance::db-dc3") ? { ...each, outputs: { ...each.outputs, imageId: "id-of-next" } } : each,
  );
  assert.deepEqual(await findCloudProblems({ mayReplace: ["db-dc3"] }, drift), []);
});

test("a load balancer cannot change its OS release while package versions of the old release are pinned", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const packages = { haproxy: "2.6.12-1", keepalived: "1:2.2.7-1" };
  const pinned = stateOf(createPlan(specOf(dualStack({ loadBalancers: { packages } }))));
  const asked = (loadBalancers: object, mayReplace = ["lb-dc3"]): Promise<Problem[]> =>
    findCloudProblems({ loadBalancers: { image: "next", ...loadBalancers }, mayReplace }, pinned);
  const [problem, ...others] = await asked({ packages });
  assert.deepEqual(others, []);
  assert.equal(problem!.path, "loadBalancers.packages");
  assert.match(
    problem!.cause,
    /^next is debian 13, but `haproxy 2\.6\.12-1` and `keepalived 1:2\.2\.7-1` came from the release that dev-lb-dc3 runs$/,
  );
  assert.deepEqual(await asked({ packages }, []), [], "no load balancer is recreated");
  assert.deepEqual(await asked({}), []);
  assert.deepEqual(await asked({ packages: { haproxy: "3.0.11-1", keepalived: "1:2.3.3-1" } }), []);
  assert.deepEqual(await asked({ packages: { haproxy: "2.6.12" } }), [], "this pin is not the deployed version");
  setMockImages(BOOKWORM, BOOKWORM);
  assert.deepEqual(await asked({ packages }), []);
});

test("a missing image is refused only if a server would be created from it", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(await findCloudProblems({ image: "gone" }), []);
  const [problem, ...others] = await findCloudProblems({ image: "gone", mayReplace: ["lb-dc1"] });
  assert.deepEqual(others, []);
  assert.equal(problem!.path, "image");
  assert.match(problem!.cause, /^image gone was not found in this cloud/);
  assert.deepEqual(problemPaths(await findCloudProblems({ database: { image: "gone" }, mayReplace: ["db-dc1"] })), [
    "database.image",
  ]);
});

test("a missing availability zone is reported, unless listing zones is forbidden", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const datacenters = { dc1: {}, dc2: {}, dc3: { availabilityZone: "nowhere" } };
  const mayReplace = ["lb-dc3", "db-dc3", "app-dc3-1"];
  cloud.servers = {};
  for (const { urn, id } of defaultClusterState()) {
    const zone = /instance:Instance::.*(dc\d)/.exec(urn)?.[1];
    if (zone !== undefined) cloud.servers[id!] = { availabilityZone: zone, flavorName: "m1.small" };
  }
  assert.deepEqual(problemPaths(await findCloudProblems({ datacenters, mayReplace })), [
    "datacenters.dc3.availabilityZone",
  ]);
  cloud.zones = undefined;
  assert.deepEqual(await findCloudProblems({ datacenters, mayReplace }), []);
  cloud.zones = ["dc1", "dc2", "dc3", "dc4"];
  cloud.servers = {};
  const unasked = await findCloudProblems({ datacenters: { dc1: {}, dc2: {}, dc3: { availabilityZone: "dc4" } } });
  assert.match(unasked[0]!.cause, /querying Nova for the zone of dev-\S+ failed/);
});

test("a flavor that is missing or has a smaller disk is refused before any server is decommissioned", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const [smaller] = await findCloudProblems({ database: { flavor: "m1.tiny" } });
  assert.equal(smaller!.path, "database.flavor");
  assert.match(smaller!.cause, /m1\.tiny has a disk of 1 GiB, but dev-db-dc\d has 10 GiB \(m1\.small\)/);
  const [unknown] = await findCloudProblems({ loadBalancers: { flavor: "m9" } });
  assert.match(unknown!.cause, /^flavor m9 was not found in this cloud/);
  assert.deepEqual(await findCloudProblems({ database: { flavor: "m1.medium" } }), []);
});

test("`ha-cluster replace` checks that the server can be recreated with the available images and flavors", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const repaired = (
    changes: Parameters<typeof findCloudProblems>[0],
    state = defaultClusterState(),
  ): Promise<Problem[]> => findCloudProblems(changes, state, undefined, ["dev-db-dc1"]);
  assert.deepEqual(await repaired({}), []);
  assert.deepEqual(
    problemPaths(await repaired({ image: "next" })),
    ["database.image"],
    "its OS release would differ from its peers",
  );
  const old = { database: { flavor: "retired" } };
  const built = stateOf(createPlan(specOf(dualStack(old))));
  assert.deepEqual(await findCloudProblems(old, built), [], "no server is replaced");
  const [gone, ...others] = await repaired(old, built);
  assert.deepEqual(others, []);
  assert.match(gone!.cause, /^flavor retired was not found in this cloud/);
  assert.match(gone!.hint, /for dc1 only, .*`openstack server delete dev-db-dc1`/);
  cloud.images = {};
  assert.match((await repaired({}))[0]!.cause, /^image debian-12 was not found in this cloud/);
  cloud.zones = ["dc2", "dc3"];
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(problemPaths(await repaired({})), ["datacenters.dc1.availabilityZone"]);
  cloud.zones = ["dc1", "dc2", "dc3", "dc4"];
});

test("a missing external network or subnet is refused", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const external = {
    ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
    ipv6: { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1", former: "2001:db8:45::/48" },
    vipRanges: ["203.0.113.96/28", "2001:db8:45:67bb::/64"],
  };
  const [problem, ...others] = await findCloudProblems({ external });
  assert.deepEqual(others, []);
  assert.equal(problem!.path, "external.ipv6.prefix");
  assert.match(problem!.cause, /^2001:db8:46::\/48 is not a subnet of external: /);
  try {
    cloud.subnets = [...SUBNETS, "2001:db8:46::/48"];
    assert.deepEqual(await findCloudProblems({ external }), []);
    cloud.subnets = [];
    assert.deepEqual(problemPaths(await findCloudProblems({}, [])), ["external.ipv4.cidr", "external.ipv6.prefix"]);
  } finally {
    cloud.subnets = SUBNETS;
  }
  const [network, ...more] = await findCloudProblems(
    { external: { ...(dualStack()["external"] as object), network: "nowhere" } },
    [],
  );
  assert.deepEqual(more, []);
  assert.deepEqual(
    [network!.path, network!.cause],
    ["external.network", "network nowhere was not found in this cloud: Your query returned no results."],
  );
});

test("a failed login or an unreachable cloud is reported once, and not as an image problem", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  try {
    for (const why of ["Authentication failed", 'Post "http://x/v3": connection refused']) {
      cloud.shut = `Error creating OpenStack image client: ${why}`;
      for (const state of [[], defaultClusterState()])
        await assert.rejects(findCloudProblems({}, state), (error: Error) => {
          assert.ok(error.message.startsWith(`Cannot connect to the cloud: ${why}. Nothing was changed. `));
          return pulumi.RunError.isInstance(error);
        });
    }
  } finally {
    cloud.shut = undefined;
  }
});

test("addresses that are in use are reported with their ports, unless the cluster owns them", async () => {
  setMockImages(BOOKWORM, BOOKWORM);
  const [vip, vip6, own, later] = ["203.0.113.100", "2001:db8:45:67bb::1", "203.0.113.13", "203.0.113.110"];
  cloud.ports = {
    [vip]: { id: "p1", name: "somebody", deviceId: "" },
    [vip6]: { id: "p2", name: "", deviceId: "machine-7" },
    [own]: { id: "p3", name: "dev-lb-dc3-external", deviceId: "" },
    [later]: { id: "p4", name: "", deviceId: "" },
  };
  try {
    const first = await findCloudProblems({}, []);
    assert.deepEqual(
      first.map(({ path, cause }) => [path, cause]),
      [
        ["vips.www.ipv4", "203.0.113.100 is taken by port somebody (p1), which is not attached to a server"],
        ["vips.www.ipv6", "2001:db8:45:67bb::1 is taken by port p2 of device machine-7"],
        [
          "external.ipv4.loadBalancers",
          "203.0.113.13 is taken by port dev-lb-dc3-external (p3), which is not attached to a server",
        ],
      ],
    );
    assert.match(first[0]!.hint, /`openstack port delete p1`/);
    assert.doesNotMatch(first[1]!.hint, /delete/);

    const reserved = [...defaultClusterState(), vipPortResource(vip), vipPortResource(vip6)];
    assert.deepEqual(await findCloudProblems({}, reserved), []);
    const { external } = dualStack() as { external: object };
    assert.deepEqual(problemPaths(await findCloudProblems({ external: { ...external, reserveVips: false } }, [])), [
      "external.ipv4.loadBalancers",
    ]);
    const more = { vips: { www: { ipv4: vip, ipv6: vip6, primary: true }, api: { ipv4: later } } };
    assert.deepEqual(problemPaths(await findCloudProblems(more, reserved)), ["vips.api.ipv4"]);
    // The load balancer's port is in the state, but its server has not been created yet.
    const cut = reserved.filter(({ urn }) => !/Instance::lb-dc3|::lb-dc3-config/.test(urn));
    assert.deepEqual(await findCloudProblems({}, cut), []);

    // Existing servers may already have new addresses from an interrupted run.
    cloud.ports["203.0.113.14"] = { id: "p5", name: "", deviceId: "another" };
    cloud.ports["203.0.113.15"] = { id: "p6", name: "", deviceId: "id-of-lb-dc2" };
    const { ipv4 } = external as { ipv4: object };
    const elsewhere = { external: { ...external, ipv4: { ...ipv4, loadBalancers: ["203.0.113.14-203.0.113.16"] } } };
    assert.deepEqual(
      (await findCloudProblems(elsewhere, reserved)).map(({ path, cause }) => [path, cause]),
      [["external.ipv4.loadBalancers", "203.0.113.14 is taken by port p5 of device another"]],
    );
  } finally {
    cloud.ports = {};
  }
});

test("PostgreSQL starts an upgrade with one server, and Redis with any number, but neither by accident", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const keys = { database: { engine: "postgresql" }, stores: { redis: {} } };
  const state = stateOf(createPlan(specOf(dualStack(keys))));
  const refused = async (mayReplace: string[], deployed = state): Promise<string[]> =>
    problemPaths(await findCloudProblems({ ...keys, image: "next", mayReplace }, deployed));
  assert.deepEqual(await refused(["db-dc3", "redis-dc1", "redis-dc2", "redis-dc3"]), []);
  assert.deepEqual(await refused(["db-dc3", "db-dc2"]), ["mayReplace"]);
  const begun = state.map((each) =>
    each.urn.endsWith(":Instance::db-dc3") ? { ...each, outputs: { ...each.outputs, imageId: "id-of-next" } } : each,
  );
  assert.deepEqual(await refused(["db-dc2", "db-dc1"], begun), []);
  const lost = state.filter(({ urn }) => !/::redis-dc2(-config|-scripts)?$/.test(urn));
  assert.deepEqual(await refused([], lost), ["stores.redis.image"]);
});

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
