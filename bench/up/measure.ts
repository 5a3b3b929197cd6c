import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "../../change/deployed";
import { StackFile } from "../../harness/stackFile";
import { LAB_PASSPHRASE, ROOT } from "../../operate/lab/places";
import { Stack } from "../../operate/stack";
import { temporaryFolder } from "../../test/support/folder";
import { type Spread, spread } from "../report";
import { sized } from "../stack";

export interface UpFigures {
  servers: number;
  resources: number;
  /** Milliseconds from the first resource to the last, by their number. */
  each: Spread;
  /** Bytes of the state for each server, as it lies there. */
  state: number;
}

const PROJECT = join(ROOT, "bench", "up", "project");

/** The first `pulumi up` where making a server and pushing to it take no time: what is left is Pulumi's own, most of it the state. */
export async function measureUp(servers: number, runs: number): Promise<UpFigures> {
  const folder = temporaryFolder();
  try {
    const configFile = sized(StackFile.read(join(ROOT, "Pulumi.dev.yaml")), servers).write(
      join(folder.path, "Pulumi.bench.yaml"),
    );
    const environment = { PULUMI_HOME: standIns(join(folder.path, "home")) };
    const each: number[] = [];
    let resources = 0;
    let bytes = 0;
    for (let k = 0; k < runs; k++) {
      const state = join(folder.path, `state-${k}`);
      mkdirSync(state);
      const options = { name: "bench", checkout: PROJECT, configFile, state, passphrase: LAB_PASSPHRASE, environment };
      const stack = await Stack.open(options);
      await stack.up();
      const exported = JSON.parse(await stack.must(["stack", "export", "--stack", "bench"])) as {
        deployment: { resources: (Resource & { created?: string })[] };
      };
      const made = exported.deployment.resources;
      const times = made.flatMap(({ created }) => (created === undefined ? [] : [Date.parse(created)]));
      each.push((Math.max(...times) - Math.min(...times)) / made.length);
      resources = made.length;
      bytes = stateSize(stack);
    }
    return { servers, resources, each: spread(each), state: bytes / servers };
  } finally {
    folder.remove();
  }
}

/** Bytes, as it lies there. */
export function stateSize({ options: { state, name } }: Stack): number {
  return statSync(join(state!, ".pulumi", "stacks", "ha-cluster", `${name}.json.zst`)).size;
}

/** A home for Pulumi with {@link ./plugin.ts} under the names of the plugins that the program asks for. */
function standIns(home: string): string {
  const tsx = require.resolve("tsx");
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    dependencies: Record<string, string>;
  };
  for (const name of ["openstack", "command"]) {
    const folder = join(home, "plugins", `resource-${name}-v${dependencies[`@pulumi/${name}`]!}`);
    mkdirSync(folder, { recursive: true });
    const program = join(folder, `pulumi-resource-${name}`);
    writeFileSync(
      program,
      `#!/bin/sh\nexec '${process.execPath}' --import '${tsx}' '${join(__dirname, "plugin.ts")}' "$@"\n`,
    );
    chmodSync(program, 0o755);
  }
  return home;
}
