import "../isolateEnvironment.ts";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { runCommand } from "../../../commands/runCommand.ts";
import { LabCluster, type IpFamily } from "../cluster.ts";
import { requestFromClient } from "../http.ts";
import { createPrivateFolder } from "../../../clients/process/privateFolder.ts";
import { buildLabClientCommand } from "../lab/lab.ts";
import { LAB_PASSPHRASE, ROOT, getLabStackStateFolder } from "../lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { measureOutage } from "../../../commands/drill/traffic/gap.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { StackFile } from "../stackFile.ts";
import { WrongCloudError } from "../../../commands/recover/decide.ts";
import { recoverStackState } from "../../../commands/recover/run.ts";
import { DemoSteps } from "./steps.ts";

const BOTH_IP_FAMILIES: IpFamily[] = ["ipv4", "ipv6"];
const STACK_FILE = join(ROOT, "Pulumi.dev.yaml");
const VIP = { ipv4: "203.0.113.180", ipv6: "2001:db8:45:67bb::1" };

const cluster = new LabCluster({
  project: "dev",
  vips: [VIP],
  internalVip: "198.51.100.1",
  client: { ipv4: "203.0.113.190", ipv6: "2001:db8:45::c" },
});
const { lab } = cluster;

/**
 * Deploys the dev stack on IPv4, adds IPv6, checks the cluster and demonstrates a failover. Leaves the cluster running.
 */
async function runDemo(folder: string): Promise<void> {
  const steps = new DemoSteps();
  const caFile = join(folder, "ca.pem");
  writeFileSync(caFile, readDevCertificate());
  const ipv4Stack = await openDevStack(StackFile.read(STACK_FILE).withoutIpv6().write(join(folder, "Pulumi.dev.yaml")));
  const dualStack = await openDevStack();

  await removePreviousDemoCluster(steps, dualStack);
  await steps.run("pulumi up: deploy the cluster with IPv4 only", async () =>
    extractResourceCounts(await ipv4Stack.up()),
  );
  await steps.runReadOnly("openstack server list", listServers);
  await checkCluster(steps, ["ipv4"], caFile);

  await steps.run("pulumi preview --diff: what adding IPv6 will change", async () => {
    const { code, stdout } = await dualStack.preview(["--diff"]);
    if (code !== 0) throw new Error(stdout);
    return summarizePreview(stdout);
  });
  await steps.run("pulumi up: add IPv6", async () => extractResourceCounts(await dualStack.up()));
  await checkCluster(steps, BOTH_IP_FAMILIES, caFile);
  await steps.run("pulumi up: nothing to do", async () =>
    extractResourceCounts(await dualStack.up(["--expect-no-changes"])),
  );
  await steps.run("remove an allowed address pair, then restore it with pulumi up --refresh", () =>
    demonstrateDriftRepair(dualStack),
  );
  await steps.run("power the active load balancer off and on again", demonstrateFailover);

  steps.printSummary();
  console.log(`
The cluster is running.
  eval "$(npm run --silent env)"                 pulumi, its stack dev and the cloud, for this shell
  pulumi stack output                            addresses, URLs, listeners, how to log in
  npm run lab -- client curl http://${VIP.ipv4}/  as the internet sees it
  npm run lab -- ssh dev-lb-dc1                  a root shell on a machine
  npm run lab -- status                          the cloud and its machines
To remove it:
  pulumi state unprotect --all --stack dev && pulumi destroy --stack dev   the cluster
  npm run lab -- down --wipe                     the cloud, with everything in it
`);
}

async function openDevStack(configFile?: string): Promise<Stack> {
  const state = getLabStackStateFolder("dev");
  mkdirSync(state, { recursive: true, mode: 0o700 });
  return Stack.open({
    name: "dev",
    state,
    passphrase: LAB_PASSPHRASE,
    environment: await lab.environment(),
    ...(configFile === undefined ? {} : { configFile }),
  });
}

async function removePreviousDemoCluster(steps: DemoSteps, stack: Stack): Promise<void> {
  const found: string[] = [];
  await recoverStackState(stack, { unlock: false, lost: false, log: (line) => found.push(line) }).catch(
    (error: unknown) => {
      // The lab may have been wiped since the last demo, which leaves nothing to recover.
      if (!(error instanceof WrongCloudError)) throw error;
    },
  );
  if (found.length > 0)
    await steps.run("recover the state of an interrupted demo", () => Promise.resolve(found.join("\n")));
  const { deployment } = JSON.parse(await stack.runOrThrow(["stack", "export", "--stack", "dev"])) as {
    deployment: { resources?: unknown[] };
  };
  if ((deployment.resources ?? []).length === 0) return;
  await steps.run("pulumi destroy: the cluster of an earlier demo", async () => {
    await stack.runOrThrow(["state", "unprotect", "--all", "--yes", "--stack", "dev"]);
    return extractResourceCounts(await stack.destroy());
  });
}

async function checkCluster(steps: DemoSteps, families: IpFamily[], caFile: string): Promise<void> {
  for (const { url, family } of cluster.urls(families)) {
    await steps.runReadOnly(`${url}: all three application servers respond and see the client's address`, () =>
      cluster.assertAllServersRespond(url, family, caFile),
    );
  }
  await steps.runReadOnly("HAProxy listens on every VIP on every load balancer, without ip_nonlocal_bind", () =>
    cluster.assertListeningOnAllVips(families),
  );
  await steps.runReadOnly("all VIPs and the gateway are on one load balancer", () =>
    cluster.waitForVrrpMaster(cluster.listVipAddresses(families)),
  );
  await steps.runReadOnly("a row written through one datacenter is read through another", async () => {
    const { written, read } = await cluster.writeAndReadAcrossDatacenters(`demo-${families.join("-")}`);
    return `written in ${written}, read in ${read}`;
  });
}

async function listServers(): Promise<string> {
  const list = await lab.queryOpenStack<Record<"Name" | "Status" | "Availability Zone", string>[]>(
    "server",
    "list",
    "--long",
  );
  if (list.length !== 9) throw new Error(`expected 9 servers, but found ${list.length}`);
  return list
    .map((each) => `${each["Availability Zone"]}  ${each.Name.padEnd(14)} ${each.Status}`)
    .sort()
    .join("\n");
}

async function demonstrateDriftRepair(stack: Stack): Promise<string> {
  const url = cluster.url("ipv6", "/healthz");
  const isReachable = (): Promise<boolean> =>
    requestFromClient(lab, url).then(
      ({ status }) => status === 200,
      () => false,
    );
  for (const name of cluster.loadBalancers) {
    await lab.runOpenStackCommand(
      "port",
      "set",
      "--no-allowed-address",
      "--allowed-address",
      `ip-address=${VIP.ipv4}`,
      `${name}-external`,
    );
  }
  await until(`${VIP.ipv6} to be unreachable`, isReachable, (reachable) => !reachable);
  await stack.up(["--refresh"]);
  await until(`${VIP.ipv6} to be reachable again`, isReachable, Boolean);
  return `${VIP.ipv6} was unreachable while its allowed address pair was missing`;
}

async function demonstrateFailover(): Promise<string> {
  const addresses = cluster.listVipAddresses(BOTH_IP_FAMILIES);
  const oldMaster = await cluster.waitForVrrpMaster(addresses);
  const targets = BOTH_IP_FAMILIES.map((family) => ({ url: cluster.url(family, "/healthz") }));
  const traffic = Traffic.start(targets, { perSecond: 100, via: buildLabClientCommand });
  let newMaster: string;
  try {
    await until("steady successful responses", () => Promise.resolve(traffic.hasConsecutiveSuccesses(100)), Boolean);
    await lab.setServerPower(oldMaster, "off");
    newMaster = await cluster.waitForVrrpMaster(addresses);
    await lab.setServerPower(oldMaster, "on");
    await cluster.waitForVrrpBackupState(oldMaster);
    await until("steady successful responses", () => Promise.resolve(traffic.hasConsecutiveSuccesses(200)), Boolean);
  } finally {
    if ((await lab.ssh(oldMaster, "true")).code !== 0) await lab.setServerPower(oldMaster, "on");
  }
  const finalMaster = await cluster.waitForVrrpMaster(addresses);
  if (finalMaster !== newMaster) throw new Error(`the VIPs moved again, from ${newMaster} to ${finalMaster}`);
  const gaps = [...Map.groupBy(await traffic.stop(), ({ url }) => url)].map(([url, attempts]) => {
    const { longest, failed, sent } = measureOutage(attempts);
    return `${url}: gap ${longest} ms, ${failed} of ${sent} new connections failed`;
  });
  return [
    `the VIPs moved from ${oldMaster} to ${newMaster}, and stayed there when ${oldMaster} came back`,
    ...gaps,
  ].join("\n");
}

/** Extracts the resource counts from the end of the output of `pulumi up`. */
function extractResourceCounts(output: string): string {
  return (
    /Resources:\n([\s\S]*?)\n\n/
      .exec(output)?.[1]
      ?.trim()
      .replace(/\s*\n\s*/g, ", ") ?? ""
  );
}

/** Reduces a preview to the names of the changed resources and their added and removed lines. */
function summarizePreview(preview: string): string {
  const shown: string[] = [];
  for (const line of preview.split("\n")) {
    const name = /\[urn=.*::([^:\]]+)\]/.exec(line)?.[1];
    const header = /^\s*([+~-]) \S+: \((\w+)\)$/.exec(line);
    // Hide diff lines that only reflect how the Pulumi state stores list elements, not a change in the cloud.
    const isNoise = /__defaults: \[\]|macAddress: ""|~ \[\d+\]: \{$/.test(line);
    if (header) shown.push(`${header[1]!} (${header[2]!})`);
    else if (name !== undefined && shown.at(-1)?.endsWith(")")) shown.push(`${shown.pop()!} ${name}`);
    else if (/^\s*[+~-]/.test(line) && !isNoise) shown.push(line);
  }
  return shown.join("\n");
}

function readDevCertificate(): string {
  const { config } = parse(readFileSync(STACK_FILE, "utf8")) as {
    config: { "ha-cluster:certificates": { www: { certificate: string } } };
  };
  return config["ha-cluster:certificates"].www.certificate;
}

async function main(): Promise<number> {
  const folder = createPrivateFolder("demo");
  try {
    await runDemo(folder);
    return 0;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

void runCommand(main, 1);
