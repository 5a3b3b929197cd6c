import "../../harness/isolateEnvironment.ts";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { LabCluster } from "../../harness/cluster.ts";
import { LAB_PASSPHRASE, ROOT, getLabStackStateFolder } from "../../harness/lab/paths.ts";
import { deployUnderTraffic } from "../../harness/rollout.ts";
import { StackFile } from "../../harness/stackFile.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { encryptStackSecret, createSelfSignedCertificate } from "../../harness/certificate.ts";
import {
  type StackFileEdit,
  type RolloutStepInputs,
  type RolloutBenchmarkStep,
  ROLLOUT_STEPS,
  leaveStackFileUnchanged,
} from "./steps.ts";
import { listRolloutEvents, formatRolloutRow, ROLLOUT_TABLE_HEADER } from "./table.ts";
import { publishPackageVersions } from "./versions.ts";

const USAGE = `usage: npm run bench:rollouts -- [--steps WORD,...] [--rate NUMBER]

Applies a series of changes to the dev stack in the lab cloud under continuous client traffic, then prints the impact on
clients as a Markdown table. Afterwards the stack is restored to match Pulumi.dev.yaml.

  --steps  run only the steps whose name contains one of these words
  --rate   new connections per second for each protocol (HTTP, HTTPS) and IP family (default: 100)
`;

const cluster = new LabCluster({
  project: "dev",
  vips: [{ ipv4: "203.0.113.180", ipv6: "2001:db8:45:67bb::1" }],
  internalVip: "198.51.100.1",
  client: { ipv4: "203.0.113.190", ipv6: "2001:db8:45::c" },
});

/** Opens the dev stack with modified copies of its stack file. */
class DevStackFactory {
  private readonly folder: string;
  private readonly material: RolloutStepInputs;
  /** A CA file with every TLS certificate that the benchmark deploys, for the test client to trust. */
  readonly caFile: string;

  private constructor(folder: string, material: RolloutStepInputs, caFile: string) {
    this.folder = folder;
    this.material = material;
    this.caFile = caFile;
  }

  static async open(folder: string): Promise<DevStackFactory> {
    const { certificate, privateKey } = await createSelfSignedCertificate(folder);
    const scratch = await DevStackFactory.openStack(readDevStackFile().write(join(folder, "scratch.yaml")));
    const caFile = join(folder, "ca.pem");
    writeFileSync(caFile, `${String(readDevStackFile().get("certificates.www.certificate"))}\n${certificate}`);
    const material: RolloutStepInputs = {
      certificate: { certificate, privateKey: await encryptStackSecret(scratch, privateKey) },
      versions: await publishPackageVersions(cluster),
    };
    return new DevStackFactory(folder, material, caFile);
  }

  /** Writes a stack file with the change applied, and opens the stack with it. */
  openWithChange(change: StackFileEdit): Promise<Stack> {
    const file = readDevStackFile();
    change(file, this.material);
    return DevStackFactory.openStack(file.write(join(this.folder, "Pulumi.dev.yaml")));
  }

  private static async openStack(configFile: string): Promise<Stack> {
    const state = getLabStackStateFolder("dev");
    mkdirSync(state, { recursive: true, mode: 0o700 });
    const environment = await cluster.lab.environment();
    return Stack.open({ name: "dev", state, passphrase: LAB_PASSPHRASE, environment, configFile });
  }
}

function readDevStackFile(): StackFile {
  return StackFile.read(join(ROOT, "Pulumi.dev.yaml"));
}

async function benchmarkRollouts(
  folder: string,
  selectedSteps: readonly RolloutBenchmarkStep[],
  perSecond: number,
): Promise<void> {
  const dev = await DevStackFactory.open(folder);
  const rows: string[] = [];
  const notes: string[] = [];
  /** The stack file edit that is currently deployed, or undefined if that is unknown. */
  let current: StackFileEdit | undefined;
  try {
    for (const { name, families, before, after } of selectedSteps) {
      if (current !== before) await (await dev.openWithChange(before)).up();
      console.error(`${name} …`);
      current = undefined;
      const rollout = await deployUnderTraffic(cluster, await dev.openWithChange(after), {
        families,
        perSecond,
        caFile: dev.caFile,
      });
      current = after;
      rows.push(formatRolloutRow(name, rollout));
      const eventLines = listRolloutEvents(name, rollout);
      notes.push(...eventLines);
      console.error([rows.at(-1), ...eventLines].join("\n"));
    }
  } finally {
    if (current !== leaveStackFileUnchanged) await (await dev.openWithChange(leaveStackFileUnchanged)).up();
    console.log([ROLLOUT_TABLE_HEADER, ...rows, "", ...notes].join("\n"));
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      steps: { type: "string", default: "" },
      rate: { type: "string", default: "100" },
      help: { type: "boolean", default: false },
    },
  });
  const perSecond = Number(values.rate);
  const filters = values.steps.split(",");
  const selectedSteps = ROLLOUT_STEPS.filter(({ name }) => filters.some((filter) => name.includes(filter)));
  if (values.help || !(perSecond > 0) || selectedSteps.length === 0) {
    console.log(`${USAGE}\nsteps:\n${ROLLOUT_STEPS.map(({ name }) => `  ${name}\n`).join("")}`);
    if (!values.help) process.exitCode = 2;
    return;
  }
  const folder = mkdtempSync(join(tmpdir(), "ha-cluster-rollouts-"));
  try {
    await benchmarkRollouts(folder, selectedSteps, perSecond);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
