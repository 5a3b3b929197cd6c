import assert from "node:assert/strict";
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { parseStackFile, readStackFile } from "../../../../core/config/readStackFile.ts";
import {
  hasYamlExtension,
  readOtherStackFiles,
  checkAmbiguousValues,
  parseStackName,
} from "../../../../core/config/stackFiles.ts";
import { STACK_FILE_LIMITS } from "../../../../core/config/limits.ts";
import { validate } from "../../../../core/config/validate.ts";
import { planTenants } from "../../../../core/plan/tenants.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { dualStack } from "../../../support/specs.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..", "..");
const EXAMPLE = readFileSync(join(ROOT, "docs", "examples", "Pulumi.acme.yaml"), "utf8");

const folder = temporaryFolder();
after(() => folder.remove());

function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** The problems of a stack file, as `PATH CAUSE` lines. */
function problemsIn(text: string): string {
  return parseStackFile(text)
    .problems.map(({ path, cause }) => `${path} ${cause}`)
    .join("\n");
}

describe("limits of a stack file", () => {
  const cases: [keyof typeof STACK_FILE_LIMITS, (count: number) => string, RegExp][] = [
    ["bytes", (count) => `#${"x".repeat(count - 1)}`, /1 MiB/],
    ["nodes", (count) => `a: [${"1,".repeat(count - 3)}]`, /20000 keys and values/],
    ["depth", (count) => `a: ${"[".repeat(count - 1)}1${"]".repeat(count - 1)}`, /^\(line 1\) nests .* 32 levels/],
    ["depth", (count) => `${times(count, (level) => `${" ".repeat(level)}a:`).join("\n")} 1`, /^\(line 3\d\) nests/],
    ["aliases", (count) => `a: &a 1\nb: [${"*a,".repeat(count)}]`, /1000 aliases/],
  ];
  for (const [index, [limit, make, expected]] of cases.entries())
    test(`${limit} (case ${index + 1}): a file at the limit is read, and one beyond it is refused`, () => {
      assert.equal(problemsIn(make(STACK_FILE_LIMITS[limit])), "");
      assert.match(problemsIn(make(STACK_FILE_LIMITS[limit] + 1)), expected);
    });

  const doubling = (make: (previous: string) => string): string =>
    `a0: &a0 { x: 1 }\n${times(30, (level) => `a${level + 1}: &a${level + 1} ${make(`*a${level}`)}`).join("\n")}`;
  const extremes: Record<string, [string, RegExp]> = {
    "100,000 open brackets": ["[".repeat(100_000), /nests/],
    "100,000 nested list dashes": ["- ".repeat(100_000), /nests/],
    "a million commas": [`[${",".repeat(1_000_000)}]`, /keys and values/],
    "aliases that double at each step": [doubling((alias) => `[${alias}, ${alias}]`), /aliases .* expand/],
    "merge keys that double at each step": [doubling((alias) => `{ <<: [${alias}, ${alias}] }`), /aliases .* expand/],
    "many aliases of a long text": [`a: &a ${"x".repeat(100_000)}\nb: [${"*a,".repeat(20)}]`, /aliases .* expand/],
    "aliases that nest": [doubling((alias) => `[[${alias}]]`), /nests/],
  };
  for (const [name, [text, expected]] of Object.entries(extremes))
    test(`${name}: refused with the cause`, () => assert.match(problemsIn(text), expected));

  test("hundreds of services may share one anchor", () => {
    const services = times(500, (index) => `    s${index}: { <<: *web, hosts: [h${index}.example.com] }\n`).join("");
    const text = EXAMPLE.replace(/^ {4}web:$/m, "    web: &web").replace(/^(?= {4}queue: \{ vips)/m, services);
    const { raw, problems } = parseStackFile(text);
    assert.deepEqual(problems, []);
    assert.equal(validate(raw, "acme").spec?.services.length, 502);
  });

  test("a duplicate key is found at the end of a large map", () => {
    assert.match(
      problemsIn(`${times(9000, (index) => `k${index}: 1\n`).join("")}k0: 2\n`),
      /^\(line 9001\) .*DUPLICATE_KEY/,
    );
  });

  test("services and routes beyond the limit are refused before they are compared", () => {
    const causes = (services: object): string =>
      validate(dualStack({ services }), "acme")
        .problems.map(({ cause }) => cause)
        .join("\n");
    const tcp = (count: number): object =>
      Object.fromEntries(times(count, (index) => [`s${index}`, { tcp: 10_000 + index, servers: "app" }] as const));
    assert.equal(causes(tcp(STACK_FILE_LIMITS.services)), "");
    assert.match(causes(tcp(STACK_FILE_LIMITS.services + 1)), /^has 1001 services/);
    const routed = (paths: number): object => ({
      web: {
        http: 80,
        servers: "app",
        hosts: times(100, (index) => `h${index}.example.com`),
        paths: times(paths, (index) => `/p${index}`),
      },
    });
    assert.equal(causes(routed(50)), "");
    assert.match(causes(routed(51)), /^has 5100 combinations/);
    const wildcards = (count: number): object => ({
      web: { http: 80, servers: "app", hosts: times(count, (index) => `*.h${index}.example.com`) },
    });
    assert.equal(causes(wildcards(STACK_FILE_LIMITS.rules)), "");
    assert.match(causes(wildcards(STACK_FILE_LIMITS.rules + 1)), /^has 2001 routing rules/);
  });

  test("a huge file fails its own stack without being read, and is only a warning for other stacks", () => {
    const huge = join(folder.path, "Pulumi.huge.yaml");
    writeFileSync(join(folder.path, "Pulumi.yaml"), "");
    writeFileSync(huge, "");
    // A sparse file, larger than Node.js can read into a string.
    truncateSync(huge, 3 * 1024 ** 3);
    const { problems } = readStackFile(huge);
    assert.match(problems[0]!.cause, /1 MiB/);
    assert.deepEqual(checkAmbiguousValues(folder.path, "huge", {}), problems);
    const { tenants, warnings } = planTenants(readOtherStackFiles(folder.path, "acme"));
    assert.deepEqual([tenants, warnings.map(({ path }) => path)], [[], ["(Pulumi.huge.yaml)"]]);
  });

  test("docs/configuration.md states each limit", () => {
    const docs = readFileSync(join(ROOT, "docs", "configuration.md"), "utf8");
    const { bytes, ...counts } = STACK_FILE_LIMITS;
    assert.ok(docs.includes(`| ${bytes / 1024 ** 2} MiB |`));
    for (const count of Object.values(counts)) assert.ok(docs.includes(`| ${count.toLocaleString("en")} `), `${count}`);
  });
});

describe("invisible characters", () => {
  const misplaced = {
    "as indentation": "config:\n\u00a0\u00a0ha-cluster:image: x\n",
    "after some indentation": "config:\n \u00a0ha-cluster:image: x\n",
    "after a colon": "config:\n  ha-cluster:image:\u00a0x\n",
    "after a colon in braces": "config:\n  ha-cluster:ssh: { user:\u202fx }\n",
    "after a dash": "a:\n  -\u00a0x\n",
    "on a line that continues a value": "a: x\n \u00a0b: y\n",
  };
  for (const [where, text] of Object.entries(misplaced))
    test(`a non-breaking space ${where} is named`, () =>
      assert.match(problemsIn(text), /^\(line 2\) .*non-breaking space[^\n]*$/));

  test("a non-breaking space is allowed in comments, quotes, block values and between words", () => {
    assert.equal(problemsIn('#\u00a0x\na: "\u00a0x"\nb: |\n  \u00a0x\n  y:\u00a0z\nc: J.\u00a0Doe\n'), "");
  });

  test("CR-only line ends and UTF-16 are named, and CRLF with a byte order mark is read", () => {
    assert.match(problemsIn(EXAMPLE.replaceAll("\n", "\r")), /^\(line 1\) .*carriage return/);
    assert.match(problemsIn(Buffer.from(`\ufeff${EXAMPLE}`, "utf16le").toString()), /UTF-16/);
    assert.deepEqual(parseStackFile(`\ufeff${EXAMPLE.replaceAll("\n", "\r\n")}`), parseStackFile(EXAMPLE));
  });
});

test("a stack file may end in .yml or in upper case", () => {
  for (const extension of ["yaml", "yml", "YAML", "Yml"])
    assert.equal(parseStackName(`Pulumi.acme.eu.${extension}`), "acme.eu");
  assert.equal(parseStackName("Pulumi.acme.json"), undefined);
  assert.equal(hasYamlExtension("acme"), false);
});
