import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { LAB_PASSPHRASE } from "../../../dev/harness/lab/paths.ts";
import { exportStackState, parseStateResources } from "../../../clients/pulumi/deployed.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import manifest from "../../../package.json" with { type: "json" };
import { installPackage, packTarball, runInstalled } from "../../daemons/pulumi/install.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { Tenant, TENANT_VIP, tenantStackFile } from "../harness/tenant.ts";

const NAME = "component";
const folder = temporaryFolder();
const project = join(folder.path, "project");
const tenant = new Tenant(NAME);

const renderProgram = (settings: object): string => `import * as command from "@pulumi/command";
import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { HaCluster } from "ha-cluster";

const config = new pulumi.Config("shop");
const provider = new openstack.Provider("acme", {
  authUrl: "${tenant.environment["OS_AUTH_URL"]!}",
  userName: "${NAME}",
  tenantName: "${NAME}",
  password: config.requireSecret("password"),
  domainName: "Default",
  region: "RegionOne",
});
const cluster = new HaCluster(
  "shop",
  { ...${JSON.stringify(settings)}, rootSecret: config.requireSecret("rootSecret") },
  { provider, protect: true },
);
new command.local.Command("dns", { create: pulumi.interpolate\`echo \${cluster.vips["www"].ipv4}\` });
`;

before(async () => {
  const others = ["@pulumi/pulumi@latest", `typescript@${manifest.devDependencies.typescript}`];
  await installPackage(await packTarball(folder.path), project, ...others);
  await tenant.create();
});
after(async () => {
  await tenant.remove();
  folder.remove();
});

test("a TypeScript program with HaCluster takes over a deployed stack, and the commands work on it", async () => {
  const stack = await Stack.openExisting({ name: NAME, checkout: project, passphrase: LAB_PASSPHRASE });
  const withLogin = { ...stack.env, ...tenant.environment };
  const haCluster = async (args: string[], env = stack.env): Promise<string> => {
    const { code, stdout, stderr } = await runInstalled(project, args, env);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const readResources = async () => parseStateResources(await exportStackState(stack));
  const deployKey = join(folder.path, "key");
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", deployKey]);
  const file = tenantStackFile()
    .set("appServers.app.deployKeys", { ci: readFileSync(`${deployKey}.pub`, "utf8").trim() })
    .delete("certificates")
    .set("monitoring.from", ["192.0.2.0/24"])
    .set("services.web", { http: 80, servers: "app" })
    .withDataProtectionDecided();
  await haCluster(["init", "--from", file.write(join(folder.path, `Pulumi.${NAME}.yaml`))], withLogin);
  await stack.up([], { env: withLogin });
  const deployed = await readResources();

  // The stack file keeps only the two secrets, and no OS_* variable is set from here on.
  const { rootSecret, ...settings } = await stack.config();
  const edit = (name: string, change: (text: string) => string): void =>
    writeFileSync(join(project, name), change(readFileSync(join(project, name), "utf8")));
  edit("Pulumi.yaml", (text) =>
    text
      .replace(/^config:\n( .*\n)*/m, "")
      .replace("main.js", "src/index.ts")
      .replace("typescript: false", "typescript: true"),
  );
  edit(`Pulumi.${NAME}.yaml`, (text) => /^encryptionsalt: .*\n/m.exec(text)![0]);
  for (const [key, input] of Object.entries({ rootSecret, password: tenant.environment["OS_PASSWORD"] }))
    await stack.runOrThrow(["config", "set", "--secret", `shop:${key}`], { input: String(input) });
  rmSync(join(project, "main.js"));
  mkdirSync(join(project, "src"));
  writeFileSync(join(project, "src", "index.ts"), renderProgram(settings));
  const options = ["--noEmit", "--strict", "--skipLibCheck", "--module", "node16", "--target", "es2022"];
  await execOrThrow("npx", ["tsc", ...options, "src/index.ts"], { cwd: project, timeout: 600_000 });

  const output = await stack.up();
  const resources = await readResources();
  const listIds = (all: typeof resources) =>
    all.filter(({ type }) => /^(openstack|command:remote):/.test(type)).map(({ id }) => id!);
  assert.deepEqual(listIds(resources).sort(), listIds(deployed).sort());
  assert.equal(resources.find(({ urn }) => urn.endsWith("::dns"))!.outputs!["stdout"], TENANT_VIP.ipv4);
  assert.deepEqual([await stack.outputs(), await stack.config()], [{}, {}]);

  const status = JSON.parse(await haCluster(["status", "--json"])) as ClusterStatus;
  assert.deepEqual(
    status.vips.map(({ holders }) => holders),
    Array(3).fill([status.reportedBy]),
  );
  assert.doesNotMatch(await haCluster(["verify"]), /pending changes/);
  assert.match(await haCluster(["plan"]), /nothing \(secrets are not compared\)/);
  assert.match(await haCluster(["prometheus"]), new RegExp(TENANT_VIP.ipv4));
  assert.match(await haCluster(["deploy", "--export"]), /component-app-dc1-1/);
  assert.match(output, /^Resources:\n\s+\+ 3 created\n\s+\d+ unchanged\n/m);
});
