import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StackFile } from "../../harness/stackFile.ts";
import { LAB_PASSPHRASE, ROOT } from "../../harness/lab/paths.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";
import { type MinMedianMax, computeMinMedianMax } from "../report.ts";
import { scaleStackFile } from "../stack.ts";
import type { StateResource } from "../../../core/state/resources.ts";

export interface PulumiUpBenchmarkResult {
  servers: number;
  resources: number;
  /** Milliseconds per resource: the time between creating the first and the last, divided by their number. */
  msPerResource: MinMedianMax;
  /** The size of the compressed state file in bytes, per server. */
  state: number;
}

const PULUMI_PROJECT_FOLDER = join(ROOT, "dev/bench/up/project");

/**
 * Times the first `pulumi up` with stub providers that finish instantly. This measures Pulumi's own overhead, which is
 * mostly writing the state.
 */
export async function measurePulumiUpOverhead(servers: number, runs: number): Promise<PulumiUpBenchmarkResult> {
  const folder = temporaryFolder();
  try {
    const configFile = scaleStackFile(StackFile.read(join(ROOT, "Pulumi.dev.yaml")), servers).write(
      join(folder.path, "Pulumi.bench.yaml"),
    );
    const environment = { PULUMI_HOME: installStubProviders(join(folder.path, "home")) };
    const millisecondsPerResource: number[] = [];
    let resources = 0;
    let bytes = 0;
    for (let k = 0; k < runs; k++) {
      const state = join(folder.path, `state-${k}`);
      mkdirSync(state);
      const options = {
        name: "bench",
        checkout: PULUMI_PROJECT_FOLDER,
        configFile,
        state,
        passphrase: LAB_PASSPHRASE,
        environment,
      };
      const stack = await Stack.open(options);
      await stack.up();
      const exported = JSON.parse(await stack.runOrThrow(["stack", "export", "--stack", "bench"])) as {
        deployment: { resources: (StateResource & { created?: string })[] };
      };
      const stateResources = exported.deployment.resources;
      const times = stateResources.flatMap(({ created }) => (created === undefined ? [] : [Date.parse(created)]));
      millisecondsPerResource.push((Math.max(...times) - Math.min(...times)) / stateResources.length);
      resources = stateResources.length;
      bytes = stateFileSize(stack);
    }
    return { servers, resources, msPerResource: computeMinMedianMax(millisecondsPerResource), state: bytes / servers };
  } finally {
    folder.remove();
  }
}

/** Returns the size of the compressed state file in bytes. */
export function stateFileSize({ options: { state, name } }: Stack): number {
  return statSync(join(state!, ".pulumi", "stacks", "ha-cluster", `${name}.json.zst`)).size;
}

/** Creates a Pulumi home directory in which {@link ./plugin.ts} is installed as the openstack and command plugins. */
function installStubProviders(home: string): string {
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    dependencies: Record<string, string>;
  };
  for (const name of ["openstack", "command"]) {
    const folder = join(home, "plugins", `resource-${name}-v${dependencies[`@pulumi/${name}`]!}`);
    mkdirSync(folder, { recursive: true });
    const program = join(folder, `pulumi-resource-${name}`);
    writeFileSync(program, `#!/bin/sh\nexec '${process.execPath}' '${join(import.meta.dirname, "plugin.ts")}' "$@"\n`);
    chmodSync(program, 0o755);
  }
  return home;
}
