import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { describe, test } from "node:test";
import { readStackFile } from "../../../../core/config/readStackFile";
import { listSchemaKeys } from "../../../../core/config/schema/introspect";
import { stackFileSchema } from "../../../../core/config/schema/stackFile";
import { validate } from "../../../../core/config/validate";

const DOCS = path.join(__dirname, "../../../../docs");

test("the example stack is valid and has every key except one-off keys and `backup`", () => {
  const { raw, problems } = readStackFile(path.join(DOCS, "examples/Pulumi.acme.yaml"));
  assert.deepEqual(problems, []);
  const { spec, problems: found } = validate(raw, "acme");
  assert.deepEqual(found, []);
  assert.equal(spec!.datacenters.length, 3);
  assert.deepEqual(
    [
      ...Object.keys(raw),
      "backup",
      "clusterName",
      "formerRootSecret",
      "mayDelete",
      "mayDestroy",
      "mayReplace",
      "quorumRisk",
      "secretVersions",
    ].sort(),
    Object.keys(stackFileSchema.shape).sort(),
  );
});

for (const name of ["existing", "hosts"])
  test(`the example ${name} is a valid stack for existing hosts`, () => {
    const { raw, problems } = readStackFile(path.join(DOCS, `examples/Pulumi.${name}.yaml`));
    assert.deepEqual(problems, []);
    const { spec, problems: found } = validate(raw, "acme");
    assert.deepEqual(found, []);
    assert.equal(spec!.machines.source, "existing");
  });

describe("docs/configuration.md", () => {
  const rows = [
    ...["configuration.md", "configuration-servers.md"]
      .map((page) => readFileSync(path.join(DOCS, page), "utf8"))
      .join("")
      .matchAll(/^\| `([^`]+)` \|([^|]*)\|([^|]*)\|/gm),
  ];
  const documented = new Map(rows.map(([, key, , fallback]) => [key!, fallback!.trim()]));

  test("explains every key, and no other", () => {
    assert.deepEqual(
      [...documented.keys()].sort(),
      listSchemaKeys(stackFileSchema)
        .map(({ key }) => key)
        .sort(),
    );
  });

  for (const { key, fallback } of listSchemaKeys(stackFileSchema)) {
    if (fallback === undefined) continue;
    test(`gives the default of ${key}`, () => {
      assert.equal(documented.get(key), `\`${typeof fallback === "string" ? fallback : JSON.stringify(fallback)}\``);
    });
  }
});
