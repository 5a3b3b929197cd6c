import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { type ClusterStatus } from "../../../commands/status/status.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { waitForSteadyTraffic } from "../../../dev/harness/rollout.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { stringify } from "yaml";
import manifest from "../../../package.json" with { type: "json" };
import { installPackage, packTarball } from "../../daemons/pulumi/install.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { type Journey } from "../../support/runner/journey.ts";
import { WITH_WITNESS } from "../../support/specs.ts";
import { appShellIn } from "../harness/application.ts";
import { waitUntilVerified } from "../harness/journey.ts";
import { componentProject as project, HOST_ADDRESS } from "../harness/memberProject.ts";

const ARGUMENTS_FILE = join(project.folder, "arguments.json");

const FIRST_ARGUMENTS = {
  datacenters: WITH_WITNESS.datacenters,
  external: { routed: true, network: "public", ipv4: { cidr: "198.51.100.128/25" } },
  internal: { cidr: "198.51.100.0/25", vip: "198.51.100.1" },
  nameservers: [HOST_ADDRESS],
  ssh: { allowedFrom: [HOST_ADDRESS] },
  image: "debian-12",
  vips: { www: {} },
  services: { web: { http: 80, servers: "app" } },
  appServers: { app: { runtime: "python", uses: ["redis"] } },
  database: { engine: "postgresql" },
  stores: { redis: {} },
};

/** A user's own program, which exports only what the tests need. */
const PROJECT_FILES = {
  "Pulumi.yaml": stringify({
    name: "shop",
    runtime: { name: "nodejs", options: { typescript: false } },
    main: "main.js",
  }),
  "main.js": `const pulumi = require("@pulumi/pulumi");
const { HaCluster } = require("ha-cluster");

const rootSecret = new pulumi.Config().requireSecret("rootSecret");
exports.site = new HaCluster("shop", { ...require("./arguments.json"), rootSecret }).urls;
`,
  "arguments.json": JSON.stringify(FIRST_ARGUMENTS),
};

/** Installs the package into an empty folder, and creates the stack. */
async function createProject(): Promise<void> {
  const temporary = temporaryFolder();
  const sdk = `@pulumi/pulumi@${manifest.devDependencies["@pulumi/pulumi"]}`;
  await installPackage(await packTarball(temporary.path), project.folder, sdk).finally(() => temporary.remove());
  for (const [name, text] of Object.entries(PROJECT_FILES)) writeFileSync(join(project.folder, name), text);
  const { stack } = await project.open();
  await stack.runOrThrow(["stack", "init", project.name]);
  const input = `v2.${randomBytes(33).toString("base64")}`;
  await stack.runOrThrow(["config", "set", "--secret", "rootSecret", ...stack.stackArguments()], { input });
}

export const postgresqlJourney: Journey = {
  async build() {
    await createProject();
    await project.stack.up();
    await this.checkHealth();
  },
  async checkHealth() {
    await project.open();
    await waitUntilVerified(() => project.tryCli("verify"));
    await assertSiteServes();
  },
};

/** Runs `pulumi up` with changed arguments, which last for the following steps. */
export function deployArguments(changes: object): Promise<string> {
  const current = JSON.parse(readFileSync(ARGUMENTS_FILE, "utf8")) as object;
  writeFileSync(ARGUMENTS_FILE, JSON.stringify({ ...current, ...changes }));
  return project.stack.up();
}

export function addIpv6(): Promise<string> {
  return deployArguments({ external: { ...FIRST_ARGUMENTS.external, ipv6: { subnetPool: "public-ipv6" } } });
}

/** Returns the URL of the floating IP, and that of the IPv6 VIP if there is one. */
export async function readUrls(): Promise<string[]> {
  return (await project.stack.outputs<{ site: string[] }>()).site;
}

export async function assertSiteServes(): Promise<void> {
  for (const url of await readUrls())
    await until(
      `${url} to write and read a row`,
      () => requestFromClient(project.lab, url),
      ({ status }) => status === 200,
      { seconds: 60 },
    );
}

export async function readStatus(): Promise<ClusterStatus> {
  return JSON.parse(await project.runCli("status", "--json")) as ClusterStatus;
}

/** Runs a change while requests to the floating IP write to the database, and asserts that none fails. */
export async function withoutFailedWrites(t: TestContext, change: () => Promise<unknown>): Promise<void> {
  const [url] = await readUrls();
  const traffic = Traffic.start([{ url: url! }], { perSecond: 5, timeout: 5000, via: buildLabClientCommand });
  t.after(() => traffic.stop());
  await waitForSteadyTraffic(traffic, 5);
  await change();
  assert.deepEqual(groupFailures(await traffic.stop()), []);
}

export const appShell = (datacenter = "dc1") => appShellIn(datacenter, "app", project);

export const runSql = (statement: string): Promise<string> => project.runCli("sql", "--", "-Atc", statement);

export const askRedis = (words: string, password = "$REDIS_PASSWORD"): Promise<string> =>
  appShell()(`REDISCLI_AUTH=${password} redis-cli -h $REDIS_HOST -p $REDIS_PORT ${words} 2>&1`);
