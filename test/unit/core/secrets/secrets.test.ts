import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { INITIAL_SECRET_VERSIONS, type SecretVersions } from "../../../../core/config/spec.ts";
import { toOpenSshPrivateKey } from "../../../../core/secrets/openssh.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { fc } from "../../../support/randomCases.ts";

const secrets = new DerivedSecrets("correct horse battery staple, thirty-two at least");

describe("derived secrets", () => {
  test("the same root secret gives the same secrets, and a different root secret gives different ones", () => {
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

  test("the secrets of deployed clusters stay the same, byte for byte", () => {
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

  test("a v2 root secret gives different secrets per cluster, and is expensive to brute-force", () => {
    const root = `v2.correct horse battery staple, thirty-two at least`;
    const began = process.cpuUsage();
    const [one, same, other] = ["acme", "acme", "acme-test"].map((name) => new DerivedSecrets(root, undefined, name));
    assert.ok(process.cpuUsage(began).user > 100_000, "key derivation is too cheap to slow down guessing");
    assert.equal(one!.databasePassword("app"), same!.databasePassword("app"));
    assert.notEqual(one!.databasePassword("app"), other!.databasePassword("app"));
    assert.notEqual(one!.clientKey().publicKey, other!.clientKey().publicKey);
    const first = ["acme", "acme-test"].map((name) => new DerivedSecrets("without", undefined, name).vrrpPassword());
    assert.equal(first[0], first[1]);
  });

  test("during a root secret rotation, the keys of both the old and the new root secret are available", () => {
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

  test("changing the version of one secret changes only that secret", async () => {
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
    await fc.assert(
      fc.property(kind, fc.integer({ min: 2, max: 1_000_000 }), (changed, version) => {
        const [before, now] = [all({}), all({ [changed]: version })];
        for (const [name, secret] of Object.entries(now))
          assert.equal(secret === before[name as "hostKeys"], name !== changed, name);
      }),
    );
  });

  test("the client key and each server's host key are all different", () => {
    const keys = ["lb-dc1", "lb-dc2", "db-dc1"].map((server) => secrets.hostKey(server).publicKey.split(" ")[1]);
    assert.equal(new Set([...keys, secrets.clientKey().publicKey.split(" ")[1]]).size, 4);
  });

  test("passwords have the required length and need no quoting", () => {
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
      // 80 versions include keys whose integers have a leading zero byte or the high bit set.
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
