import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { parse, stringify } from "yaml";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { sampleSlowCases } from "../../support/randomCases.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { badStacks, basesOf, BAD_STACKS_FOLDER } from "../../unit/core/config/fixtures/bad-stacks.ts";

interface StackYaml {
  encryptionsalt: string;
  config: Record<string, unknown>;
}

function read(path: string): StackYaml {
  return parse(readFileSync(path, "utf8")) as StackYaml;
}

/**
 * Merges a bad stack file into the valid one, or returns it unchanged if it is not valid YAML. Secret placeholders are
 * replaced with values that Pulumi can decrypt.
 */
function merged(name: string): string {
  const dev = read(join(import.meta.dirname, "../../../Pulumi.dev.yaml"));
  const path = join(BAD_STACKS_FOLDER, name);
  if (name.startsWith("yaml-")) return readFileSync(path, "utf8");
  const layers = [...basesOf(name), name].map((each) => read(join(BAD_STACKS_FOLDER, each)).config);
  const config = Object.assign({}, ...layers) as StackYaml["config"];
  const text = stringify({ encryptionsalt: dev.encryptionsalt, config });
  const { secure } = dev.config["ha-cluster:rootSecret"] as { secure: string };
  return text.replaceAll(/secure: v1:A+:A+/g, `secure: ${secure}`);
}

/** Errors that Pulumi itself reports before the program starts. */
const ENGINE_REFUSES = /must be encrypted as it's secret|missing configuration value|could not unmarshal|yaml: /;

const folder = temporaryFolder();
let stack: Stack;

before(async () => {
  const state = join(folder.path, "state");
  mkdirSync(state);
  stack = await Stack.open({ name: "bad", state, passphrase: "lab", environment: {} });
});
after(() => folder.remove());

describe("`pulumi preview` rejects invalid stack files", { concurrency: 2 }, () => {
  const bad = badStacks();
  // Run all YAML cases, because Pulumi has its own parser. The unit tests cover the others, so a sample is enough.
  const ofYaml = bad.filter(({ name }) => name.startsWith("yaml-"));
  for (const { name, expected } of [...ofYaml, ...sampleSlowCases(bad.filter((each) => !ofYaml.includes(each)))]) {
    test(name, async () => {
      const configFile = join(folder.path, `Pulumi.${name}`);
      writeFileSync(configFile, merged(name));

      const { code, stdout, stderr } = await stack.preview(["--config-file", configFile]);
      const said = stdout + stderr;
      assert.notEqual(code, 0);
      if (!ENGINE_REFUSES.test(said)) {
        for (const { path, fragment } of expected) {
          assert.ok(said.includes(`ha-cluster:${path}`), `${path} is named in\n${said}`);
          assert.ok(
            said.replace(/\s+/g, " ").includes(fragment.replace(/\s+/g, " ")),
            `${fragment} is said in\n${said}`,
          );
        }
      }
      assert.doesNotMatch(said, /^\s+at .+:\d+:\d+\)?$/m, "no stack trace");
    });
  }
});

test("`pulumi preview` rejects addresses that another stack file in the same folder uses", async () => {
  const configFile = join(folder.path, "Pulumi.copy.yaml");
  copyFileSync(join(import.meta.dirname, "../../../Pulumi.dev.yaml"), configFile);
  const { code, stdout, stderr } = await stack.preview(["--config-file", configFile]);
  assert.notEqual(code, 0);
  assert.match(
    stdout + stderr,
    /ha-cluster:vips\.www\.ipv4\n\s+203\.0\.113\.180 is also `vips\.www\.ipv4` of Pulumi\.dev\.yaml\n/,
  );
});

test("the rejected previews created no resources", async () => {
  const { deployment } = JSON.parse(await stack.runOrThrow(["stack", "export", "--stack", "bad"])) as {
    deployment: { resources?: unknown[] };
  };
  assert.deepEqual(deployment.resources ?? [], []);
});
