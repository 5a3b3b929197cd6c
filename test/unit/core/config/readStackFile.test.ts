import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { parseStackFile, readStackFile } from "../../../../core/config/readStackFile.ts";
import { checkAmbiguousValues } from "../../../../core/config/stackFiles.ts";
import { formatProblems } from "../../../../core/config/problems.ts";
import { readPulumiConfig } from "../../../../program/projectFiles.ts";

describe("a stack file", () => {
  test("yields the ha-cluster keys, with placeholders for secrets at any depth", () => {
    const { raw, problems } = parseStackFile(`
encryptionsalt: v1:abc
config:
  openstack:cloud: acme
  ha-cluster:rootSecret: { secure: v1:abc }
  ha-cluster:certificates: { www: { privateKey: { secure: v1:def }, certificate: x } }
  ha-cluster:nameservers: [203.0.113.53]
`);
    assert.deepEqual(problems, []);
    assert.deepEqual(raw, {
      rootSecret: new EncryptedSecret(),
      certificates: { www: { privateKey: new EncryptedSecret(), certificate: "x" } },
      nameservers: ["203.0.113.53"],
    });
    assert.ok(raw["rootSecret"] instanceof EncryptedSecret);
  });

  test("yields top-level scalars as strings, like Pulumi, and keeps the types of nested ones", () => {
    const { raw } = parseStackFile(
      'config:\n  ha-cluster:image: 12\n  ha-cluster:customer: true\n  ha-cluster:vrrp: { advertInterval: 0.5 }\n  ha-cluster:nameservers: "[1]"\n',
    );
    assert.deepEqual(raw, { image: "12", customer: "true", vrrp: { advertInterval: 0.5 }, nameservers: [1] });
  });

  test("may use anchors and merge keys", () => {
    const { raw } = parseStackFile("config:\n  ha-cluster:a: &a { x: 1 }\n  ha-cluster:b: { <<: *a, y: 2 }\n");
    assert.deepEqual(raw["b"], { x: 1, y: 2 });
  });

  test("without configuration is empty, and validate reports the missing keys", () => {
    for (const text of ["", "secretsprovider: passphrase\n", "config:\n"])
      assert.deepEqual(parseStackFile(text), { raw: {}, ambiguousValues: [], problems: [] });
  });

  for (const [what, text, expected] of [
    ["a list", "config: [1]\n", "has no map under `config:`"],
    ["an alias to itself", "config:\n  ha-cluster:a: &a [*a]\n", "has an alias"],
    ["an alias to nothing", "config:\n  ha-cluster:a: *nothing\n", "has an alias"],
  ] as const) {
    test(`with ${what} is refused`, () => {
      const { raw, problems } = parseStackFile(text);
      assert.deepEqual(raw, {});
      assert.equal(problems.length, 1);
      assert.ok(problems[0]!.cause.includes(expected), problems[0]!.cause);
    });
  }

  test("may contain values that YAML 1.1 and 1.2 parse alike, and a date where one is expected", () => {
    const { problems } = parseStackFile(
      `config:\n  ha-cluster:quorumRisk: { acceptedBy: yes, on: 2026-11-22 }\n  ha-cluster:x: [08, 0x1F, 0o51, 1:30, no, 1e3, "051", '1_000', !!str 051, 00]\n`,
    );
    assert.deepEqual(problems, []);
  });

  test("with a YAML 1.1 line break character is rejected", () => {
    const { problems } = parseStackFile("config:\n  ha-cluster:image: debian # as before\u2028  ha-cluster:x: 1\n");
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["(line 2)"],
    );
  });

  test("is reported as ambiguous only if Pulumi actually loaded that file", () => {
    const folder = mkdtempSync(path.join(tmpdir(), "ha-cluster-"));
    try {
      writeFileSync(
        path.join(folder, "Pulumi.acme.yaml"),
        "config:\n  ha-cluster:vrrp: { routerIds: { ipv4: 051 } }\n  ha-cluster:customer: 010\n",
      );
      const found = (config: Record<string, unknown>): string[] =>
        checkAmbiguousValues(folder, "acme", config).map((problem) => problem.path);
      assert.deepEqual(found({ customer: "8", vrrp: { routerIds: { ipv4: 41 } } }), [
        "vrrp.routerIds.ipv4",
        "customer",
      ]);
      assert.deepEqual(found({ customer: "acme", vrrp: { routerIds: { ipv4: 51 } } }), []);
      assert.deepEqual(found({}), []);
      assert.deepEqual(checkAmbiguousValues(folder, "other", { customer: "8" }), []);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  test("with a syntax error names the line, and quotes nothing of the file", () => {
    const { problems } = parseStackFile('config:\n  ha-cluster:image: debian\n  ha-cluster:rootSecret: "hunter2\n');
    assert.equal(problems.length, 1);
    assert.match(problems[0]!.path, /^\(line \d\)$/);
    assert.ok(!JSON.stringify(problems).includes("hunter2"));
  });

  test("that does not exist is a problem, not an exception", () => {
    const { problems } = readStackFile(path.join(import.meta.dirname, "no-such-file.yaml"));
    assert.match(
      formatProblems(problems, "Pulumi.x.yaml"),
      /^Pulumi\.x\.yaml: 1 problem, nothing was changed\n {2}\(stack file\)\n {4}cannot be read: ENOENT\n/,
    );
  });
});

describe("the configuration from Pulumi", () => {
  const before = pulumi.runtime.allConfig() as Record<string, string>;

  // These are the values that Pulumi 3.259.0 passes for the YAML in the trailing comments.
  beforeEach(() => {
    pulumi.runtime.setAllConfig({
      "openstack:cloud": "acme",
      "ha-cluster:customer": "acme", // acme
      "ha-cluster:image": "12", // 12
      "ha-cluster:nameservers": '["203.0.113.53"]', // [203.0.113.53]
      "ha-cluster:vrrp": '{"advertInterval":0.5}', // { advertInterval: 0.5 }
      "ha-cluster:vps": "{}", // {}, misspelt
      "ha-cluster:rootSecret": "[no JSON", // "[no JSON"
    });
  });

  afterEach(() => {
    pulumi.runtime.setAllConfig(before);
  });

  test("is read completely, with maps and lists parsed and other values as strings", () => {
    assert.deepEqual(readPulumiConfig(), {
      customer: "acme",
      image: "12",
      nameservers: ["203.0.113.53"],
      vrrp: { advertInterval: 0.5 },
      vps: {},
      rootSecret: "[no JSON",
    });
  });
});
