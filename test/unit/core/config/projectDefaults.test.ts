import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { parse, stringify } from "yaml";
import { execOrThrow } from "../../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../../clients/project.ts";
import { readStackFile } from "../../../../core/config/readStackFile.ts";
import { validate } from "../../../../core/config/validate.ts";
import { temporaryFolder } from "../../../support/folder.ts";

describe("defaults in Pulumi.yaml", () => {
  const folder = temporaryFolder();
  const [projectFile, stackFile] = [join(folder.path, "Pulumi.yaml"), join(folder.path, "Pulumi.dev.yaml")];
  after(() => folder.remove());

  test("plan uses them, and --pin does not hide them", async () => {
    const original = join(PACKAGE_ROOT, "Pulumi.dev.yaml");
    const { config } = parse(readFileSync(original, "utf8")) as { config: Record<string, unknown> };
    const { "ha-cluster:internal": internal, "ha-cluster:datacenters": datacenters, ...rest } = config;
    writeFileSync(projectFile, stringify({ name: "ha-cluster", config: { internal: { value: internal } } }));
    writeFileSync(stackFile, stringify({ config: { ...rest, datacenters } }));
    await execOrThrow(process.execPath, [
      join(PACKAGE_ROOT, "commands/bin.js"),
      "plan",
      stackFile,
      "--file-only",
      "--pin",
    ]);
    assert.match(readFileSync(stackFile, "utf8"), /builtAs/);
    const readSpec = (path: string) => validate(readStackFile(path).raw, "dev").spec;
    assert.deepEqual(readSpec(stackFile), readSpec(original));
  });

  test("existing hosts ignore the defaults that they would refuse, but not such a key of their own", () => {
    writeFileSync(projectFile, stringify({ config: { image: "a", "external.network": "b", "vrrp.version": 3 } }));
    const listKeys = (own: object) => {
      writeFileSync(stackFile, stringify({ config: { machines: { source: "existing" }, ...own } }));
      return Object.keys(readStackFile(stackFile).raw);
    };
    assert.deepEqual(listKeys({}), ["machines", "vrrp"]);
    assert.deepEqual(listKeys({ ownConfig: {}, image: "own" }), ["machines", "ownConfig", "image"]);
  });

  test("their problems name the project file", () => {
    writeFileSync(stackFile, "");
    for (const [line, path] of [
      ["ssh: { user: ann }", "ssh"],
      ["vrrp: { value: { firstRouterId: 051 } }", "vrrp.firstRouterId"],
      ["image: a: b", "line 2"],
    ] as const) {
      writeFileSync(projectFile, `config:\n  ${line}\n`);
      assert.deepEqual(
        readStackFile(stackFile).problems.map((problem) => problem.path),
        [`(Pulumi.yaml, ${path})`],
      );
    }
  });
});
