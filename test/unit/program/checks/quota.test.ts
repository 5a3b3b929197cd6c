import assert from "node:assert/strict";
import { before, test } from "node:test";
import {
  BOOKWORM,
  cloud,
  setMockImages,
  installCloudMocks,
  problemPaths,
  vipPortResource,
  findCloudProblems,
  defaultClusterState,
  TRIXIE,
} from "../../../support/mockCloud.ts";

before(installCloudMocks);

/** For each quota: the amount that a first deployment of `dualStack` needs, and the stack key that the error names. */
const FIRST_BUILD: Record<string, [count: number, path: string]> = {
  maxTotalInstances: [9, "(quota of instances)"],
  maxTotalCores: [18, "(quota of cores)"],
  maxTotalRAMSize: [9000, "(quota of MiB of memory)"],
  maxServerGroups: [3, "(quota of server groups)"],
  port: [15, "(quota of ports)"], // 12 for servers, 2 for VIPs, and OVN's metadata port
  network: [1, "(quota of networks)"],
  subnet: [1, "(quota of subnets)"],
  security_group: [4, "(quota of security groups)"],
  security_group_rule: [46, "(quota of security group rules)"],
};

test("an insufficient quota is reported before anything is created, and an exactly sufficient quota passes", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  try {
    cloud.left = Object.fromEntries(Object.entries(FIRST_BUILD).map(([what, [count]]) => [what, count]));
    assert.deepEqual(await findCloudProblems({}, []), []);
    for (const [what, [count, path]] of Object.entries(FIRST_BUILD)) {
      cloud.left = { [what]: count - 1 };
      const [problem, ...others] = await findCloudProblems({}, []);
      assert.deepEqual([problem!.path, ...others], [path]);
      assert.equal(
        problem!.cause,
        `this change needs ${count} more, but the project has ${count - 1} of ${count + 4} left`,
      );
    }
    cloud.left = Object.fromEntries(Object.keys(FIRST_BUILD).map((what) => [what, 0]));
    assert.deepEqual(await findCloudProblems({}), [], "an unchanged cluster needs no quota");
    delete cloud.left["maxServerGroups"];
    const lost = defaultClusterState().filter(({ urn }) => !/Instance::db-dc2|::db-dc2-config/.test(urn));
    const held = ["203.0.113.100", "2001:db8:45:67bb::1"].map(vipPortResource);
    assert.deepEqual(
      problemPaths(await findCloudProblems({}, [...lost, ...held])),
      ["instances", "cores", "MiB of memory"].map((what) => `(quota of ${what})`),
      "the server's port still exists",
    );
  } finally {
    cloud.left = {};
  }
});

test("adding a store needs quota for one more security group", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  try {
    cloud.left = { security_group: 0, network: 0 };
    assert.deepEqual(problemPaths(await findCloudProblems({ stores: { redis: {} } })), ["(quota of security groups)"]);
  } finally {
    cloud.left = {};
  }
});

test("adding storage needs quota for three servers, a server group and a security group", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const findQuotaPaths = async () =>
    problemPaths(await findCloudProblems({ storage: { size: 1 } })).filter((path) => path.includes("quota"));
  try {
    cloud.left = { maxTotalInstances: 2, maxServerGroups: 0, security_group: 0 };
    assert.deepEqual(
      await findQuotaPaths(),
      ["instances", "server groups", "security groups"].map((what) => `(quota of ${what})`),
    );
  } finally {
    cloud.left = {};
  }
});

test("the quota of members per server group applies regardless of how many servers already exist", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const with11 = { appServers: { app: { runtime: "python", port: 8080, perDatacenter: { dc1: 4, dc2: 4, dc3: 3 } } } };
  const with10 = { appServers: { app: { runtime: "python", port: 8080, perDatacenter: { dc1: 4, dc2: 3, dc3: 3 } } } };
  assert.deepEqual(await findCloudProblems(with10), []);
  const [problem, ...others] = await findCloudProblems(with11);
  assert.deepEqual(others, []);
  assert.equal(problem!.path, "appServers.app");
  assert.match(problem!.cause, /^11 servers would be in one server group, but the project's limit is 10 per group$/);
});

test("unreadable quotas do not block a run, but a missing flavor does", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  assert.deepEqual(await findCloudProblems({}, [], () => Promise.reject(new Error("no way in"))), []);
  assert.deepEqual(
    problemPaths(await findCloudProblems({ appServers: { app: { runtime: "python", port: 8080, flavor: "m9" } } }, [])),
    ["appServers.app.flavor"],
  );
});
