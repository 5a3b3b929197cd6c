import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, test } from "node:test";
import { runProgram } from "./program.ts";
import { assertStillHas, type Config, releasedState, STACKS, type StateResource } from "./released.ts";
import { Sandbox } from "./sandbox.ts";
import { listStoredValues, resourceName } from "./stored-values.ts";

const DUAL_STACK = STACKS["dual-stack"];

const WITHOUT_DC3 = {
  datacenters: { dc1: {}, dc2: {} },
  quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" },
  mayDelete: ["db-dc3"],
};

const sandbox = new Sandbox();
sandbox.write("site/wsgi.py", "application = None\n");
sandbox.write(
  "load-balancers/all/etc/haproxy/haproxy.cfg",
  "listen web\n  bind 203.0.113.100:80\n  server web1 198.51.100.31:80\n",
);
sandbox.write(
  "load-balancers/all/etc/keepalived/keepalived.conf",
  "vrrp_instance WEB {\n  interface eth0\n  virtual_router_id 51\n  virtual_ipaddress {\n    203.0.113.100/24\n  }\n}\n",
);

// A git checkout, so that each run records its commit and the hash of its stack file.
sandbox.write("Pulumi.acme.yaml", "config: {}\n");
for (const args of ["init", "config user.name Ann", "config user.email ann@example.com", "add .", "commit -m test"])
  execFileSync("git", args.split(" "), { cwd: sandbox.path, env: sandbox.env, stdio: "ignore" });

/** The released state was written from a commit that the sandbox lacks. This variable allows overwriting run 1. */
const OVERWRITE = { HA_CLUSTER_OVERWRITE_RUN: "1" };

/** Lifting the released limit would update the load balancers twice, which the recorded runs did not. */
const RELEASED_LIMIT = { services: { web: { http: 80, https: 443, certificate: "www", maxConnectionsPerServer: 11 } } };

/** Only 41a27bf had an unused key pair, and security group rules that name a remote group. */
const OBSOLETE_RESOURCE = /:Keypair::keypair$|:SecGroupRule::.*-from-lb-internal$/;

function previewChange(changes: Config, state = releasedState(), env = {}): Promise<StateResource[]> {
  return runProgram(sandbox, { ...DUAL_STACK, ...RELEASED_LIMIT, ...changes }, { state, env, preview: true });
}

/** Follows the changelog: a stack with real data and no backups or alerts has to say so. */
function withUpgradeSteps(config: Config): Config {
  if ("machines" in config) return config;
  return { backup: "none", ...config, monitoring: { alerts: "none", ...(config["monitoring"] as Config) } };
}

function isRefusal(error: unknown): boolean {
  return error instanceof Error && "__pulumiRunError" in error;
}

describe("a new cluster has the released URNs, cloud names, state properties, passwords and outputs", () => {
  for (const [name, config] of Object.entries(STACKS))
    test(name, async () => {
      // Before it takes over existing hosts, `up` must read their configuration over SSH.
      const state = await runProgram(sandbox, withUpgradeSteps(config), { preview: "machines" in config });
      assertStillHas(name, listStoredValues(state));
    });
});

describe("a released state is read as a finished deployment that keeps all its resources", () => {
  for (const [release, name] of [
    ["41a27bf", "dual-stack"],
    ["1ccc81ab", "dual-stack"],
    ["65dddb98", "dual-stack"],
    ["65dddb98", "storage"],
    ["a8e81376", "dual-stack"],
    ["a8e81376", "services"],
    ["4de125c0", "postgresql"],
    ["4de125c0", "storage"],
    ["4de125c0", "workers"],
  ] as const)
    test(`${name}, written by ${release}`, async () => {
      const state = releasedState(release, name);
      const next = await runProgram(sandbox, withUpgradeSteps(STACKS[name]), { state, env: OVERWRITE });
      const urns = next.map(({ urn }) => urn);
      assert.deepEqual(
        state.map(({ urn }) => urn).filter((urn) => !urns.includes(urn) && !OBSOLETE_RESOURCE.test(urn)),
        [],
      );
      const { number, made, left } = next.find((each) => resourceName(each) === "cluster")!.outputs[
        "rollout"
      ] as Config;
      // The first release did not count its runs.
      assert.deepEqual({ number, made, left }, { number: release === "41a27bf" ? 1 : 2, made: [], left: {} });
    });
});

describe("a state written by 1ccc81ab", () => {
  test("still detects a different root secret", async () => {
    await assert.rejects(previewChange({ rootSecret: "Zk81-another-secret-7pW3-32-long-Qe9" }), isRefusal);
  });

  test("still detects a different runtime", async () => {
    await assert.rejects(previewChange({ appServers: { app: { runtime: "php", perDatacenter: 1 } } }), isRefusal);
  });

  test("still detects a resource that `recover` imported but did not refresh", async () => {
    const initErrors = ["npm run recover -- run did not come to its end"];
    const state = releasedState().map((each) => (resourceName(each) === "internal" ? { ...each, initErrors } : each));
    await assert.rejects(previewChange({}, state), isRefusal);
  });

  const changes: Record<string, Config> = {
    "rotate-secrets": { secretVersions: { databasePassword: 2, sshKey: 2, hostKeys: 2 } },
    "change-ports": {
      appServers: { app: { runtime: "python", perDatacenter: 1, port: 9000 } },
      database: { engine: "galera", port: 3307 },
    },
    "resize-servers": { loadBalancers: { flavor: "m1.large" } },
    "remove-datacenter": WITHOUT_DC3,
  };
  for (const [name, keys] of Object.entries(changes))
    test(`${name} stores the released values`, async () => {
      assertStillHas(name, listStoredValues(await previewChange(keys)));
    });

  test("an interrupted run is recognized and resumed", async () => {
    const state = releasedState().filter((each) => resourceName(each) !== "cluster-protection");
    assertStillHas("resume-interrupted", listStoredValues(await previewChange({}, state)));
  });

  test("an interrupted change of ports is reverted", async () => {
    const isStarted = (each: StateResource): boolean => /^cluster$|^lb-dc1-between$/.test(resourceName(each));
    const started = (await previewChange(changes["change-ports"]!)).filter(isStarted);
    // A step stores `after` only if the server's files are unchanged, so lb-dc1 needs the files of this version.
    const isUpgraded = (each: StateResource): boolean => resourceName(each) === "lb-dc1-config";
    const upgraded = (await previewChange({})).filter(isUpgraded);
    const state = [...releasedState().filter((each) => !isStarted(each) && !isUpgraded(each)), ...upgraded, ...started];
    assertStillHas("revert-interrupted", listStoredValues(await previewChange({}, state)));
  });
});

describe("documented environment variables", () => {
  test("HA_CLUSTER_OVERWRITE_RUN allows overwriting the run with that number", async () => {
    const run = (env: Record<string, string>) => runProgram(sandbox, DUAL_STACK, { state: releasedState(), env });
    await assert.rejects(run({ HA_CLUSTER_OVERWRITE_RUN: "7" }), isRefusal);
    await run({ HA_CLUSTER_OVERWRITE_RUN: "1" });
  });

  test("HA_CLUSTER_DEPLOYED_DATABASE_TLS allows skipping TLS steps", async () => {
    const keys = { database: { engine: "galera", tls: "required" } };
    await assert.rejects(previewChange(keys), isRefusal);
    await previewChange(keys, releasedState(), { HA_CLUSTER_DEPLOYED_DATABASE_TLS: "required" });
  });

  test("HA_CLUSTER_LOST_SERVERS removes servers without decommissioning them", async () => {
    const next = await previewChange(WITHOUT_DC3, releasedState(), { HA_CLUSTER_LOST_SERVERS: "lb-dc3,db-dc3" });
    // Without the variable, remove-datacenter.txt has both commands.
    assert.deepEqual(
      next.map(resourceName).filter((name) => name.endsWith("-dc3-farewell")),
      [],
    );
  });
});
