import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { readStackFile } from "../../../../../core/config/readStackFile.ts";
import { stackFileSchema } from "../../../../../core/config/schema/stackFile.ts";
import { validate } from "../../../../../core/config/validate.ts";

const DOCS = path.join(import.meta.dirname, "../../../../../docs");

test("the example stack is valid and has every key except one-off keys and `backup`", () => {
  const { raw, problems } = readStackFile(path.join(DOCS, "examples/Pulumi.acme.yaml"));
  assert.deepEqual(problems, []);
  const { spec, problems: found } = validate(raw, "acme");
  assert.deepEqual(found, []);
  assert.equal(spec!.datacenters.length, 3);
  assert.deepEqual(
    [
      ...Object.keys(raw),
      "acceptSharedZone",
      "backup",
      "clusterName",
      "formerRootSecret",
      "mayDelete",
      "mayDestroy",
      "mayReplace",
      "ownConfig",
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
