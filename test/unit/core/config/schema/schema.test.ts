import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { readStackFile } from "../../../../../core/config/readStackFile.ts";
import { getStackKeyDocs, listSchemaKeys } from "../../../../../dev/package/stackKeys.ts";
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

const readPage = (page: string) => readFileSync(path.join(DOCS, page), "utf8");

/** Compares the table after each marker with the rows for that marker. `UPDATE_GOLDEN=1` rewrites the tables first. */
function checkTables(page: string, header: string[], listRows: (prefixes: string[]) => string[][]): void {
  const tables = /(<!-- (?:keys: (.+)|effects) -->)[^]*?<!-- end -->/g;
  assert.match(readPage(page), tables);
  const expected = readPage(page).replace(tables, (_, marker: string, prefixes: string | undefined) => {
    const rows = [header, header.map(() => "---"), ...listRows(prefixes?.split(" ") ?? [])];
    const lines = rows.map((cells) => `| ${cells.join(" | ").trimEnd()} |`);
    return [marker, "", ...lines, "", "<!-- end -->"].join("\n");
  });
  if (process.env.UPDATE_GOLDEN === "1") writeFileSync(path.join(DOCS, page), expected);
  assert.equal(readPage(page), expected);
}

test("the key tables of the stack file reference match the schema", () => {
  const pages = ["configuration.md", "configuration-servers.md"];
  const longestFirst = pages
    .flatMap((page) => readPage(page).match(/(?<=<!-- keys: ).+(?= -->)/g) ?? [])
    .flatMap((prefixes) => prefixes.split(" "))
    .sort((a, b) => b.length - a.length);
  const rows = listSchemaKeys(stackFileSchema).map(({ key, schema }) => {
    const docs = getStackKeyDocs(schema);
    assert.ok(docs, `${key} has no description. Add .register(docs, { description, effect }) to its schema.`);
    const prefix = longestFirst.find((each) => `${key}.`.startsWith(`${each}.`));
    assert.ok(prefix, `${key} is in no table. Add it to a <!-- keys: … --> marker in ${pages.join(" or ")}.`);
    return { prefix, cells: [`\`${key}\``, docs.description, docs.default, docs.limits] };
  });
  for (const page of pages)
    checkTables(page, ["Key", "Description", "Default", "Limits"], (prefixes) =>
      prefixes.flatMap((prefix) => rows.filter((row) => row.prefix === prefix).map(({ cells }) => cells)),
    );
});

test("the key table of docs/effects.md matches the schema", () => {
  checkTables("effects.md", ["Key", "Effect", "Notes"], () =>
    listSchemaKeys(stackFileSchema).map(({ key, schema }) => {
      const [effect, ...note] = getStackKeyDocs(schema)!.effect.split(": ");
      return [`\`${key}\``, effect!, note.join(": ")];
    }),
  );
});
