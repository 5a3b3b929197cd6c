import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parseStackFile, readProjectFile, readStackFile } from "../../../core/config/readStackFile.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { scaledRunCount, fc } from "../../support/randomCases.ts";
import { temporaryFolder } from "../../support/folder.ts";

/* `ha-cluster plan` parses the stack file itself, while `pulumi up` uses Pulumi's parser. The two must agree. */

const folder = temporaryFolder();
let stack: Stack;

before(async () => {
  const state = join(folder.path, "state");
  mkdirSync(state);
  const configFile = join(folder.path, "Pulumi.readers.yaml");
  stack = await Stack.open({ name: "readers", state, configFile, passphrase: "lab", environment: {} });
});
after(() => folder.remove());

/** Fragments of numbers, dates and similar scalars, from all YAML versions. */
const numberFragments = fc.tuple(
  fc.constantFrom("", "", "", "-", "+", "."),
  fc.constantFrom("", "", "0", "00", "0x", "0o", "0b", "0B", "1_", "0_"),
  fc.stringMatching(/^[0-9]{0,4}[0-9a-fA-F_.:-]{0,3}[0-9]?$/),
  fc.constantFrom("", "", "e3", "E-2", "_", "-11-22", ":30"),
);
const specialScalars = [
  "yes",
  "No",
  "on",
  "OFF",
  "y",
  "~",
  "null",
  "Null",
  "True",
  "FALSE",
  ".inf",
  "-.Inf",
  ".NaN",
  "=",
  "1e999",
  "x",
];
const plain = fc.oneof(
  // Pulumi rejects a scalar that starts with a colon as invalid YAML.
  numberFragments.map((parts) => parts.join("").replace(/^:+/, "")),
  fc.constantFrom(...specialScalars, "2026-11-22", "2026-1-2T03:04:05Z"),
);
const quoted = fc.string({ unit: "grapheme-ascii", maxLength: 8 });
const scalar = fc.oneof(
  { weight: 6, arbitrary: plain },
  quoted.map((text) => JSON.stringify(text)),
  quoted.map((text) => `'${text.replaceAll("'", "''")}'`),
  plain.map((text) => `!!str ${text}`),
);

const lines = (text: string, index: number): string[] => [
  `  ha-cluster:t${index}: ${text}`,
  `  ha-cluster:m${index}: { a: ${text}, b: [${text}] }`,
  `  ha-cluster:k${index}:\n    ${text}: 1`,
];
const file = (all: readonly string[]): string => `config:\n${all.flatMap(lines).join("\n")}\n`;

test(
  "a YAML scalar that both ha-cluster and Pulumi accept has the same value in both",
  { timeout: 300_000 },
  async () => {
    await fc.assert(
      fc.property(fc.array(scalar, { minLength: 150, maxLength: 150 }), async (scalars) => {
        const text = file(scalars.filter((each) => parseStackFile(file([each])).problems.length === 0));
        const { raw, problems } = parseStackFile(text);
        assert.deepEqual(problems, []);
        writeFileSync(stack.options.configFile!, text);
        assert.deepEqual(await stack.config(), raw);
      }),
      { numRuns: scaledRunCount(8), endOnFailure: true },
    );
  },
);

test("the defaults in Pulumi.yaml apply as they do in Pulumi", async () => {
  const project = `name: ha-cluster
runtime: nodejs
stackConfigDir: customers
config:
  openstack:cloud: shared
  number: 12
  overridden: default
  ha-cluster:list: [a, 1]
  typed: { type: boolean, default: false }
  ha-cluster:inherited: { value: { a: "1" } }
  ha-cluster:inherited.b: "2"
  hidden: { value: { a: 1 } }
  nested.own: default
  nested.empty: default
  nested.fraction: { value: 0.5 }
  nested.flag: "true"
  nested.mode: "0644"
  nested.list[1]: b
  new["a.b"].c: [1]
`;
  const path = join(folder.path, "customers", "Pulumi.readers.yaml");
  mkdirSync(join(folder.path, "customers"));
  writeFileSync(join(folder.path, "Pulumi.yaml"), project);
  writeFileSync(
    path,
    "config:\n  overridden: own\n  hidden: { b: 2 }\n  ha-cluster:nested: { own: 1, empty: '', list: [a] }",
  );
  const { raw, cloud, problems } = readStackFile(path, readProjectFile(folder.path));
  assert.deepEqual([cloud, problems, raw["inherited"]], ["shared", [], { a: "1", b: 2 }]);
  const inProject = await Stack.openExisting({ ...stack.options, checkout: folder.path, configFile: undefined });
  assert.deepEqual(raw, await inProject.config());
});
