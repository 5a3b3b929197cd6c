import assert from "node:assert/strict";
import { basename } from "node:path";
import { before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../core/diff/files.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { listRuleSources } from "../../../core/plan/firewall.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { compactBundle, isScript } from "../../../core/push/render/bundle.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { DATABASE_ENGINES } from "../../../core/tiers/database/engines.ts";
import { RUNTIMES } from "../../../core/tiers/app/runtimes.ts";
import { BACKUP, dualStack, specOf } from "../../support/specs.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

interface RegisteredResource {
  type: string;
  name: string;
  inputs: Record<string, unknown>;
}

/** The bootstrap commands, each with the server that runs it. All other commands are pushes. */
const BOOTSTRAP_COMMANDS: Record<string, string> = { "database-founding": "db-dc3", "app-founding": "app-dc3-1" };

const ROOT_SECRET = "a root secret of the tests, 32 long";
const CERTIFICATE_KEY = "-----BEGIN PRIVATE KEY-----\nof the tests\n-----END PRIVATE KEY-----\n";

/** Pulumi is mocked: these tests check only the resource graph. The lab tests cover what the resources do. */
describe("resource graph of a dual-stack cluster", () => {
  const resources: RegisteredResource[] = [];
  const ignored = new Map<string, string[]>();
  const resourcesOfType = (type: string): RegisteredResource[] => resources.filter((each) => each.type === type);

  before(async () => {
    const lastPrepared = Promise.withResolvers<true>();
    await pulumi.runtime.setMocks({
      newResource: async ({ type, name, inputs }) => {
        // The first database is slow: it finishes only once the last one has its packages.
        if (name === "db-dc1-packages") lastPrepared.resolve(true);
        if (name === "db-dc3-config") await Promise.race([lastPrepared.promise, sleep(60_000, null, { ref: false })]);
        resources.push({ type, name, inputs: inputs as Record<string, unknown> });
        return { id: `${name}-id`, state: { ...(inputs as object), name } };
      },
      call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
    });
    const { Cluster } = await import("../../../components/cluster.ts");
    await pulumi.runtime.runInPulumiStack(() => {
      // Pulumi's mocks do not receive resource options, so record them here.
      pulumi.runtime.registerStackTransformation(({ name, opts }) => {
        if (opts.ignoreChanges) ignored.set(name, opts.ignoreChanges);
        return undefined;
      });
      const planned = createPlan(specOf(dualStack()));
      new Cluster("cluster", {
        plan: planned,
        secrets: { root: ROOT_SECRET, certificateKeys: { www: CERTIFICATE_KEY } },
        nodeFiles: readNodeFiles(),
        change: computeClusterChange(planned, parseDeployedState([])),
        begun: { number: 1, left: {}, steps: [], made: [] },
        mayDestroy: false,
      });
      return Promise.resolve({});
    });
    // Resources are still being registered after the program returns, so wait for the last one.
    await pulumi.runtime.disconnect();
  });

  test("nine servers, one of each role per zone", () => {
    const servers = resourcesOfType("openstack:compute/instance:Instance").map(
      ({ inputs }) => `${String(inputs.availabilityZone)} ${String(inputs.name)}`,
    );
    assert.deepEqual(servers.sort(), [
      "dc1 dev-app-dc1-1",
      "dc1 dev-db-dc1",
      "dc1 dev-lb-dc1",
      "dc2 dev-app-dc2-1",
      "dc2 dev-db-dc2",
      "dc2 dev-lb-dc2",
      "dc3 dev-app-dc3-1",
      "dc3 dev-db-dc3",
      "dc3 dev-lb-dc3",
    ]);
  });

  test("no server uses a Nova key pair, which would belong to one operator", () => {
    assert.deepEqual(resourcesOfType("openstack:compute/keypair:Keypair"), []);
    for (const { inputs } of resourcesOfType("openstack:compute/instance:Instance")) assert.ok(!("keyPair" in inputs));
  });

  test("external ports have IPv4 and IPv6 addresses, and the VIPs as allowed address pairs", () => {
    const ports = resourcesOfType("openstack:networking/port:Port").filter(({ name }) => name.endsWith("-external"));
    assert.equal(ports.length, 3);
    for (const { inputs } of ports) {
      assert.equal((inputs.fixedIps as unknown[]).length, 2);
      assert.deepEqual(inputs.allowedAddressPairs, [
        { ipAddress: "203.0.113.100" },
        { ipAddress: "2001:db8:45:67bb::1" },
      ]);
    }
  });

  test("the number of security group rules matches the number that the quota check assumes", () => {
    const { cloudFlows } = createPlan(specOf(dualStack())).firewall;
    const rules = resourcesOfType("openstack:networking/secGroupRule:SecGroupRule");
    assert.equal(
      rules.length,
      Object.values(cloudFlows)
        .flat()
        .flatMap((rule) => listRuleSources(rule!)).length,
    );
    assert.equal(new Set(rules.map(({ name }) => name)).size, rules.length);
  });

  test("each VIP is reserved by an unattached port that is named after its address", () => {
    const ports = resourcesOfType("openstack:networking/port:Port").filter(({ name }) => name.startsWith("vip-"));
    assert.deepEqual(
      ports.map(({ name, inputs }) => [name, inputs.name, inputs.adminStateUp, inputs.noSecurityGroups]).sort(),
      [
        ["vip-2001-db8-45-67bb--1", "dev-vip-2001:db8:45:67bb::1", false, true],
        ["vip-203.0.113.100", "dev-vip-203.0.113.100", false, true],
      ],
    );
    assert.deepEqual(
      ports.map(({ inputs }) => (inputs.fixedIps as { ipAddress: string }[]).map(({ ipAddress }) => ipAddress)).sort(),
      [["2001:db8:45:67bb::1"], ["203.0.113.100"]],
    );
  });

  test("bundles refer to shared files by name, and every shared file is used", () => {
    const { scripts, samples } = readNodeFiles();
    const pushed = resourcesOfType("command:remote:Command").filter(({ name }) => name.endsWith("-config"));
    const elsewhere = [
      ...Object.keys(RUNTIMES).map((runtime) => ({ appServers: { app: { runtime } } })),
      ...Object.keys(DATABASE_ENGINES).map((engine) => ({ database: { engine } })),
      { backup: BACKUP },
    ].flatMap((keys) => {
      const planned = createPlan(specOf(dualStack(keys)));
      return Object.values(renderConfigTextByServer(planned, samples)).map((text) => compactBundle(text, scripts));
    });
    const names = [...pushed.map(({ inputs }) => String(inputs.stdin)), ...elsewhere].flatMap((text) =>
      [...text.matchAll(/^==> \S+ 0644 root:root (\S+)$/gm)].map(([, name]) => name!),
    );
    assert.deepEqual(
      [...new Set(names)].sort(),
      Object.keys(scripts)
        .filter((name) => !isScript(name))
        .sort(),
    );
    for (const { inputs } of pushed) assert.ok(!String(inputs.stdin).includes(samples["python/sample/wsgi.py"]!));
  });

  test("every SSH connection verifies the host key, including that of the jump host", () => {
    const secrets = new DerivedSecrets(ROOT_SECRET);
    const commands = resourcesOfType("command:remote:Command");
    assert.equal(commands.length, 38);
    for (const { name, inputs } of commands) {
      const connection = unwrapSecrets(inputs.connection) as { hostKey: string; proxy?: { hostKey: string } };
      const id = BOOTSTRAP_COMMANDS[name] ?? name.replace(/-(scripts|packages|secrets|config)$/, "");
      assert.equal(connection.hostKey, secrets.hostKey(id).publicKey);
      if (!id.startsWith("lb-")) assert.match(connection.proxy!.hostKey, /^ssh-ed25519 \S+ lb-dc\d$/);
    }
  });

  test("the state stores the scripts once; each server records their hash and installs the uploaded copy", async () => {
    const [shown, ...more] = resourcesOfType("ha-cluster:index:Cluster");
    assert.match(String(shown?.inputs["texts"]), /^==> \/opt\/ha-cluster\/push\.sh 0755 root:root\n#!\/bin\/sh\n/m);
    assert.deepEqual(more, []);
    const copies = resourcesOfType("command:remote:CopyToRemote");
    assert.equal(copies.length, 9);
    const sources = await Promise.all(
      copies.map(async ({ inputs }) => basename(await (inputs["source"] as pulumi.asset.FileAsset).path)),
    );
    assert.equal(new Set(sources).size, 3, "servers with the same role and SSH user share one file");
    for (const { name, inputs } of resourcesOfType("command:remote:Command")) {
      assert.doesNotMatch(String(inputs["stdin"]), /^#!\/bin\/sh/m, name);
      if (name.endsWith("-scripts"))
        assert.match(String(inputs["create"]), / sh \.ha-cluster-scripts \S+ [0-9a-f]{12} # as debian$/);
    }
    for (const { name, inputs } of copies) {
      assert.equal(inputs["remotePath"], ".ha-cluster-scripts");
      const seenAt = (other: string): number => resources.findIndex((each) => each.name === other);
      assert.ok(seenAt(name) < seenAt(name.replace(/copy$/, "scripts")));
    }
  });

  test("a new server installs its packages once the load balancers are done, and the rest in its turn", () => {
    const order = ["lb-dc1-config", "db-dc1-packages", "db-dc2-config", "db-dc1-secrets"];
    assert.deepEqual(
      resources.map(({ name }) => name).filter((name) => order.includes(name)),
      order,
    );
  });

  test("updating a command resource runs the same script as creating it", () => {
    const pushes = resourcesOfType("command:remote:Command").filter(({ name }) => !(name in BOOTSTRAP_COMMANDS));
    for (const { inputs } of pushes) assert.equal(inputs.update, inputs.create);
  });

  test("database bootstrap and the sample application are enabled only on the first deployment, by commands that never rerun", () => {
    const registered = (name: string): number => resources.findIndex((each) => each.name === name);
    for (const [name, id] of Object.entries(BOOTSTRAP_COMMANDS)) {
      const script = name === "app-founding" ? "app-founding.sh" : "galera-founding.sh";
      const [bootstrap, ...others] = resourcesOfType("command:remote:Command").filter(({ inputs }) =>
        String(inputs.create).includes(script),
      );
      assert.deepEqual([bootstrap?.name, others], [name, []]);
      assert.deepEqual(
        [bootstrap!.inputs.update, bootstrap!.inputs.delete, bootstrap!.inputs.triggers],
        ["true", undefined, [`${id}-id`]],
      );
      // Until the first push succeeds, the choice of the bootstrap server may still change.
      assert.equal(ignored.get(name), undefined);
      assert.ok(registered(`${id}-scripts`) < registered(name));
      assert.ok(registered(name) < registered(`${id}-config`));
    }
    for (const { inputs } of resourcesOfType("command:remote:Command"))
      assert.doesNotMatch(String(inputs.stdin), /^BOOTSTRAP=/m);
  });

  test("secrets appear only in their dedicated commands", () => {
    const secrets = new DerivedSecrets(ROOT_SECRET);
    const words = [secrets.vrrpPassword(), secrets.databasePassword("app"), "of the tests", ROOT_SECRET];
    for (const { name, inputs } of resourcesOfType("command:remote:Command")) {
      const open = JSON.stringify({ ...inputs, connection: undefined });
      const told = words.filter((word) => open.includes(word));
      assert.equal(told.length > 0, name.endsWith("-secrets"), name);
    }
  });
});

/** Unwraps secret values, which mocks receive in Pulumi's wire format. */
function unwrapSecrets(value: unknown): unknown {
  return value !== null && typeof value === "object" && "value" in value ? value.value : value;
}
