import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { INITIAL_SECRET_VERSIONS, type SecretVersions } from "../../../../core/config/spec";
import { toOpenSshPrivateKey } from "../../../../core/secrets/openssh";
import { DerivedSecrets } from "../../../../core/secrets/derive";
import { fc } from "../../../support/randomCases";

const secrets = new DerivedSecrets("correct horse battery staple, thirty-two at least");

describe("derived secrets", () => {
  test("the same root gives the same secrets, another root others", () => {
    const again = new DerivedSecrets("correct horse battery staple, thirty-two at least");
    const other = new DerivedSecrets("another horse battery staple, thirty-two at least");
    const all = (from: DerivedSecrets): string[] => [
      from.clientKey().privateKey,
      from.hostKey("lb-dc1").privateKey,
      from.vrrpPassword(),
      from.databasePassword("app"),
    ];
    assert.deepEqual(all(again), all(secrets));
    const mine = all(secrets);
    all(other).forEach((secret, index) => assert.notEqual(secret, mine[index]));
  });

  test("of a cluster that stands stay as they are, byte for byte", () => {
    const keys = [secrets.clientKey(), secrets.hostKey("lb-dc1")];
    assert.deepEqual(
      [secrets.vrrpPassword(), secrets.databasePassword("app"), ...keys.map(({ publicKey }) => publicKey)],
      [
        "oPuJGWY5",
        "cSmUb9TuZiOjhQynTFvbqt6rMQWzezGF",
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPYuKL7opuTuKHfva2SsCZOtwZho4aDExWWUQFht6nZZ ha-cluster",
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIELcXoHFVsN91IgobVQdD1fAgV/h7RSFS0+vmINwYrpd lb-dc1",
      ],
    );
    const digest = createHash("sha256").update(keys.map(({ privateKey }) => privateKey).join(""));
    assert.equal(digest.digest("hex"), "1b3e42c85ac50ada88035363b2a37778f603ec825b94d1e2193b8969eca909a6");
  });

  test("of a root that says v2 are others in each cluster, and cost something", () => {
    const root = `v2.correct horse battery staple, thirty-two at least`;
    const began = process.cpuUsage();
    const [one, same, other] = ["acme", "acme", "acme-test"].map((name) => new DerivedSecrets(root, undefined, name));
    assert.ok(process.cpuUsage(began).user > 100_000, "a guess is nearly free");
    assert.equal(one!.databasePassword("app"), same!.databasePassword("app"));
    assert.notEqual(one!.databasePassword("app"), other!.databasePassword("app"));
    assert.notEqual(one!.clientKey().publicKey, other!.clientKey().publicKey);
    const first = ["acme", "acme-test"].map((name) => new DerivedSecrets("without", undefined, name).vrrpPassword());
    assert.equal(first[0], first[1]);
  });

  test("while the root secret is turned over, one version is of the old and of the new one", () => {
    const turned = { databasePassword: 1, vrrpPassword: 1, sshKey: "1.new", hostKeys: "1.new" } as const;
    const both = new DerivedSecrets(
      "another horse battery staple",
      turned,
      "",
      "correct horse battery staple, thirty-two at least",
    );
    const keys = [
      [both.clientKey(), both.clientKey(1), secrets.clientKey()],
      [both.hostKey("lb-dc1"), both.hostKey("lb-dc1", 1), secrets.hostKey("lb-dc1")],
    ];
    for (const [now, former, before] of keys) {
      assert.notEqual(now!.publicKey, former!.publicKey);
      assert.deepEqual(former, before);
    }
  });

  test("another version of one is another one, and all others stay", () => {
    const all = (versions: Partial<SecretVersions>): Record<keyof SecretVersions, string> => {
      const given = { ...INITIAL_SECRET_VERSIONS, ...versions };
      const of = new DerivedSecrets("another horse battery staple, thirty-two at least", given);
      return {
        databasePassword: of.databasePassword("app"),
        vrrpPassword: of.vrrpPassword(),
        sshKey: of.clientKey().publicKey,
        hostKeys: of.hostKey("lb-dc1").publicKey,
      };
    };
    const kind = fc.constantFrom(...(Object.keys(INITIAL_SECRET_VERSIONS) as (keyof SecretVersions)[]));
    fc.assert(
      fc.property(kind, fc.integer({ min: 2, max: 1_000_000 }), (changed, version) => {
        const [before, now] = [all({}), all({ [changed]: version })];
        for (const [name, secret] of Object.entries(now))
          assert.equal(secret === before[name as "hostKeys"], name !== changed, name);
      }),
    );
  });

  test("every purpose and every server has its own", () => {
    const keys = ["lb-dc1", "lb-dc2", "db-dc1"].map((server) => secrets.hostKey(server).publicKey.split(" ")[1]);
    assert.equal(new Set([...keys, secrets.clientKey().publicKey.split(" ")[1]]).size, 4);
  });

  test("passwords have the length and the letters that their files take without quoting", () => {
    assert.match(secrets.vrrpPassword(), /^[A-Za-z0-9]{8}$/);
    assert.match(secrets.databasePassword("app"), /^[A-Za-z0-9]{32}$/);
  });

  test("OpenSSH reads the private key and finds the same public key in it", () => {
    const folder = mkdtempSync(join(tmpdir(), "ha-cluster-"));
    try {
      const path = join(folder, "key");
      const read = (privateKey: string): string => {
        writeFileSync(path, privateKey, { mode: 0o600 });
        return execFileSync("ssh-keygen", ["-y", "-f", path], { encoding: "utf8" }).trim();
      };
      // Of numbers that begin with a zero, or would be negative, some are among them.
      for (let version = 1; version <= 80; version++) {
        const { privateKey, publicKey } = secrets.hostKey("lb-dc1", version);
        assert.equal(read(privateKey), publicKey);
        assert.match(publicKey, version % 2 === 1 ? /^ssh-ed25519 / : /^ecdsa-sha2-nistp256 /);
      }
      const { privateKey, pkcs8, publicKey } = secrets.clientKey();
      assert.equal(read(toOpenSshPrivateKey(pkcs8)), publicKey.replace(/ [^ ]+$/, ""));
      assert.equal(toOpenSshPrivateKey(privateKey), privateKey);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
