import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { stringify } from "yaml";
import program from "../../../index.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { keyPairFromSeed } from "../../../core/secrets/openssh.ts";
import { loadStack } from "../../../program/loadStack.ts";
import { readRunOptions } from "../../../program/options.ts";
import { BOOKWORM, cloud, setMockImages, TRIXIE } from "../../support/mockCloud.ts";
import { ACCEPTED_QUORUM_RISK } from "../../support/changes.ts";
import { FOREIGN_ADDRESS, newPrivateKey, runProgram, type Scenario } from "../../support/program.ts";
import { dualStack, stackOnExistingHosts, type RawStack, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import type { StateResource } from "../../../core/state/resources.ts";

const ROOT_SECRET = "v2.fGh2Kd81mWq0zT9xQ7bV5nLr3Yc6Lm4PjA8sE1uH";
const COMMON = { certificates: {}, services: { web: { http: 80, servers: "app" } }, rootSecret: ROOT_SECRET };
const config = (changes: RawStack = {}): RawStack =>
  dualStack({ ...COMMON, ssh: { allowedFrom: ["192.0.2.0/24"] }, ...changes });
const deployed = (): StateResource[] => stateOf(createPlan(specOf(config())));

/** A deployed cluster whose state records run 1. */
const afterFirstRun = (version?: string): StateResource[] => [
  ...deployed(),
  {
    urn: "urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster::cluster",
    type: "ha-cluster:index:Cluster",
    outputs: {
      rollout: { number: 1, left: {}, steps: [], made: [], by: { who: "ann@admin1", at: "2026-01-01", version } },
    },
  },
];

const NEWER_RUN = "ha-cluster: pulumi up 7, bob@admin2 at 2026-02-01";
const FOREIGN_VIP = { vips: { www: { ipv4: FOREIGN_ADDRESS, ipv6: "2001:db8:45:67bb::1" } } };
const SWAPPED_ZONES = {
  datacenters: { dc1: { availabilityZone: "dc2" }, dc2: { availabilityZone: "dc1" }, dc3: {} },
  mayReplace: ["lb-dc1", "db-dc1", "app-dc1-1", "lb-dc2", "db-dc2", "app-dc2-1"],
};
const BALANCER_GROUP = {
  urn: "urn:pulumi:dev::ha-cluster::x::group-load-balancer",
  type: "openstack:compute/serverGroup:ServerGroup",
  id: "id-of-group",
  outputs: { name: "dev-load-balancer" },
};
const external = dualStack()["external"] as { ipv4: object };
const NEW_ADDRESSES = {
  external: { ...external, ipv4: { ...external.ipv4, loadBalancers: ["203.0.113.51-203.0.113.53"] } },
};

const RELEASE = { appServers: { app: { runtime: "python", release: ".", exclude: ["*", "!wsgi.py"] } } };
const WITH_RELEASE = { files: { "wsgi.py": "application = None\n" } };
const DEPLOY_KEY = keyPairFromSeed("ed25519", Buffer.alloc(32, 1), Buffer.alloc(4), "ci").publicKey;
const WITH_STAGING = { appServers: { app: { runtime: "python" }, staging: { runtime: "python" } } };

beforeEach(() => {
  setMockImages(BOOKWORM, TRIXIE);
  cloud.left = {};
  cloud.pools = {};
  cloud.servers = Object.fromEntries(
    SWAPPED_ZONES.mayReplace.map((id) => [
      `id-of-${id}`,
      { availabilityZone: id.split("-")[1]!, flavorName: "m1.small" },
    ]),
  );
});

const writes = (requests: string[]): string[] => requests.filter((request) => !request.startsWith("GET "));

describe("each check stops `up` before a resource is declared", () => {
  const port = { urn: "urn:pulumi:dev::ha-cluster::x::lb-dc1-external", type: "openstack:networking/port:Port" };
  const namespaced = Object.entries(config()).map(([key, value]) => [`ha-cluster:${key}`, value] as const);
  const hosts = stackOnExistingHosts("debian-12", COMMON) as { machines: object };
  const cases: Record<string, [scenario: () => Scenario, error: RegExp]> = {
    "unreadable state": [() => ({ config: config(), files: { pulumi: "#!/bin/sh\nexit 1\n" } }), /Pulumi state/],
    "interrupted run": [
      () => ({ config: config(), pending: [{ type: "creating", resource: port }] }),
      /lb-dc1-external.* recover/,
    ],
    schema: [() => ({ config: config({ datacentres: {} }) }), /ha-cluster:datacentres/],
    "unencrypted secret": [
      () => ({ config: config({ vrrp: { password: "hunter22" } }), plainKeys: ["vrrp"] }),
      /ha-cluster:vrrp\.password/,
    ],
    "conflict with another stack file": [
      () => ({
        config: config(),
        files: {
          "Pulumi.other.yaml": stringify({
            config: { ...Object.fromEntries(namespaced), "ha-cluster:rootSecret": { secure: "v1:AAAA:AAAA" } },
          }),
        },
      }),
      /Pulumi\.other\.yaml/,
    ],
    "missing application release": [
      () => ({ config: config({ appServers: { app: { runtime: "python", release: "missing.tar.gz" } } }) }),
      /ha-cluster:appServers\.app\.release/,
    ],
    "SSH open to everyone": [() => ({ config: config({ ssh: {} }) }), /ha-cluster:ssh\.allowedFrom/],
    "a release without a decision on backups": [
      () => ({ ...WITH_RELEASE, config: config({ ...RELEASE, monitoring: { alerts: "none" } }) }),
      /1 problem.*\n.*ha-cluster:backup\n/,
    ],
    "a deploy key without a decision on alerts": [
      () => ({ config: config({ appServers: { app: { deployKeys: { ci: DEPLOY_KEY } } }, backup: "none" }) }),
      /1 problem.*\n.*ha-cluster:monitoring\.alerts\n/,
    ],
    "a second group that names no database": [
      () => ({ config: config(WITH_STAGING), state: deployed() }),
      /1 problem.*\n.*ha-cluster:appServers\.staging\.database\n/,
    ],
    "unsafe change": [
      () => ({ config: config({ database: { engine: "postgresql" } }), state: deployed() }),
      /ha-cluster:database\.engine/,
    ],
    "password rotation with stopped servers": [
      () => ({ config: config({ secretVersions: { databasePassword: 2 } }), state: deployed() }),
      /ha-cluster:secretVersions\.databasePassword/,
    ],
    "unknown image": [() => ({ config: config({ image: "debian-7" }) }), /ha-cluster:image/],
    quota: [
      () => {
        cloud.left = { maxTotalInstances: 8 };
        return { config: config() };
      },
      /quota of instances/,
    ],
    "existing hosts without SFTP": [
      () => ({ config: { ...hosts, machines: { ...hosts.machines, privateKey: newPrivateKey() } } }),
      /ha-cluster:machines\.loadBalancers\n.*lb1/,
    ],
    "unreachable load balancer that leaves": [
      () => ({
        config: config({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK, mayDelete: ["db-dc3"] }),
        state: deployed(),
      }),
      /HA_CLUSTER_LOST_SERVERS=/,
    ],
    "newer run by another operator": [
      () => ({ config: config(), state: afterFirstRun(), serverDescription: NEWER_RUN }),
      /HA_CLUSTER_OVERWRITE_RUN=7/,
    ],
    downgrade: [
      () => ({ config: config(), state: afterFirstRun("99.0.0") }),
      /the servers have 99\.0\.0[^]*HA_CLUSTER_OVERWRITE_RUN=1/,
    ],
    "stale SSH agent with the official command plugin": [
      () => ({ config: config(), env: { SSH_AUTH_SOCK: "deleted-agent.sock" } }),
      /unset SSH_AUTH_SOCK/,
    ],
    "read-only login": [() => ({ config: config(), roles: ["reader"] }), /role member/],
  };
  for (const [name, [scenario, expected]] of Object.entries(cases))
    test(name, async () => {
      const { error = "", resources, requests } = await runProgram(program, scenario());
      assert.match(error, expected);
      assert.deepEqual({ resources, writes: writes(requests) }, { resources: [], writes: [] });
    });
});

test("a plain-text secret beside an encrypted one stops a new stack, and causes a warning in a deployed one", async () => {
  const withSecrets = (A: unknown, B: string) => ({ app: { runtime: "python", secrets: { A, B } } });
  const stored = { "ha-cluster:appServers": withSecrets({ secure: "v1:AAAA:AAAA" }, "hunter2") };
  const preview = (value: string, state: StateResource[] = []) =>
    runProgram(program, {
      config: config({ appServers: withSecrets("hunter1", value) }),
      files: { "Pulumi.dev.yaml": stringify({ config: stored }) },
      isPreview: true,
      state,
    });
  const { error = "" } = await preview("hunter2");
  assert.match(error, /secrets\.B\n.*unencrypted/);
  assert.doesNotMatch(error, /secrets\.A|hunter/);
  const running = await preview("hunter2", deployed());
  assert.equal(running.error, undefined);
  assert.match(running.warnings.join(), /secrets\.B\n.*unencrypted/);
  assert.equal((await preview("from another file")).error, undefined);
});

describe("write requests", () => {
  const cases: Record<string, [scenario: () => Scenario, write: string, error: RegExp]> = {
    "the probe for addresses of other projects": [
      () => ({ config: config(FOREIGN_VIP) }),
      "POST v2.0/ports",
      /ha-cluster:vips\.www\.ipv4\n\s+203\.0\.113\.109 /,
    ],
    "the probe for zone capacity": [
      () => ({ config: config(SWAPPED_ZONES), state: [...deployed(), BALANCER_GROUP] }),
      "POST servers",
      /ha-cluster:datacenters\.dc\d\.availabilityZone/,
    ],
    "new addresses on a load balancer's port": [
      () => ({ config: config(NEW_ADDRESSES), state: deployed() }),
      "PUT v2.0/ports/id-of-lb-dc3-external",
      /disallowed by policy/,
    ],
  };
  for (const [name, [scenario, write, expected]] of Object.entries(cases)) {
    test(`up sends ${name}, and stops if the cloud refuses`, async () => {
      const { error = "", resources, requests } = await runProgram(program, scenario());
      assert.match(error, expected);
      assert.ok(requests.includes(write), requests.join("\n"));
      assert.deepEqual(resources, []);
    });

    test(`a preview declares the cluster without ${name}`, async () => {
      const { error, resources, requests } = await runProgram(program, { ...scenario(), isPreview: true });
      assert.equal(error, undefined);
      assert.ok(resources.includes("lb-dc1-config"));
      assert.notDeepEqual(requests, []);
      assert.deepEqual(writes(requests), []);
    });
  }
});

test("an ACME certificate can be added to a running cluster, and needs no encrypted value", async () => {
  const acme = { domains: ["www.example.com"], email: "ops@example.com", directory: "https://ca.example.com/dir" };
  const web = { http: 80, https: 443, certificate: "www", servers: "app" };
  const { error, resources } = await runProgram(program, {
    config: config({ certificates: { www: { acme } }, services: { web } }),
    plainKeys: ["certificates"],
    state: deployed(),
    isPreview: true,
  });
  assert.equal(error, undefined);
  assert.ok(resources.includes("lb-dc1-config"));
});

test("a preview only warns about a newer run, and returns the stack outputs", async () => {
  const scenario = { config: config(), state: afterFirstRun(), serverDescription: NEWER_RUN, isPreview: true };
  const { result = {}, warnings } = await runProgram(program, scenario);
  assert.match(warnings.join("\n"), /HA_CLUSTER_OVERWRITE_RUN=7/);
  assert.deepEqual(Object.keys(result), [
    "vips",
    "urls",
    "servers",
    "listeners",
    "ssh",
    "sshPrivateKey",
    "sshKnownHosts",
  ]);
});

test("a preview warns about a VIP range that overlaps an allocation pool", async () => {
  cloud.pools = { "203.0.113.0/24": [{ start: "203.0.113.90", end: "203.0.113.99" }] };
  const { warnings } = await runProgram(program, { config: config(), isPreview: true });
  assert.match(warnings.join("\n"), /ha-cluster:external\.vipRanges/);
});

describe("a cluster with real data", () => {
  const load = async (changes: RawStack, env = {}, state = deployed()) =>
    (await runProgram(() => loadStack(readRunOptions(env)), { ...WITH_RELEASE, config: config(changes), state })).error;

  test("may decline backups and alerts", async () => {
    assert.equal(await load({ ...RELEASE, backup: "none", monitoring: { alerts: "none" } }), undefined);
  });

  for (const name of [
    "HA_CLUSTER_RECOVERS",
    "HA_CLUSTER_LOCK_HELD",
    "HA_CLUSTER_MAY_REPLACE",
    "HA_CLUSTER_LOST_SERVERS",
  ])
    test(`is repaired without that decision, with ${name}`, async () => {
      assert.equal(await load(RELEASE, { [name]: "1" }), undefined);
    });

  test("keeps the shared database for groups that are already deployed", async () => {
    assert.equal(await load(WITH_STAGING, {}, stateOf(createPlan(specOf(config(WITH_STAGING))))), undefined);
  });
});

test("loadStack takes a configuration as an argument", async () => {
  const given = config({ vrrp: { password: "hunter22" } });
  const { result, error } = await runProgram(() => loadStack(readRunOptions({}), given), { config: {} });
  assert.equal(error, undefined);
  assert.equal(result?.plan.loadBalancers.length, 3);
});

test("`up` refuses a provider's network without port security", async () => {
  const { error = "", resources, requests } = await runProgram(program, { config: config(), portSecurity: false });
  assert.match(error, /external\.network\s+network external has port security disabled/);
  assert.deepEqual({ resources, writes: writes(requests) }, { resources: [], writes: [] });
});
