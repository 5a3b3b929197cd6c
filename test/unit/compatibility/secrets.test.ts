import { hash } from "node:crypto";
import { test } from "node:test";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { assertStillHas } from "./released.ts";

const ROOT_SECRET = "fGh2-of-the-tests-9xQ7-32-long-Lm4P";

const digest = (text: string): string => hash("sha256", text).slice(0, 32);

/** One value for each derivation label. Private keys and certificates are listed by their digest. */
function listSecrets(rootSecret: string, version: number): string[] {
  const versions = { sshKey: version, hostKeys: version, vrrpPassword: version, databasePassword: version };
  const secrets = new DerivedSecrets(rootSecret, versions, "acme");
  const keyPairs = {
    "ssh-client-key": secrets.clientKey(),
    "ssh-host-key": secrets.hostKey("lb-dc1"),
    "ssh-first-host-key": secrets.firstHostKey("lb-dc1", 3),
  };
  const values = {
    "vrrp-password": secrets.vrrpPassword(),
    "database-password": secrets.databasePassword("app"),
    "store-password/clients": secrets.storePassword("redis", "clients"),
    "store-password/peers": secrets.storePassword("redis", "peers"),
    "database-tls/authority": digest(secrets.databaseCaCertificate()),
    "database-tls/node": digest(secrets.databaseCertificates("198.51.100.1")),
    "acme/account": digest(secrets.acmeAccountKey().export({ format: "jwk" }).d!),
    "acme/peer": digest(secrets.acmePeerIdentity("198.51.100.11")),
    "corosync-key": digest(secrets.corosyncKey()),
    marks: secrets.fingerprints("some text").join(),
  };
  return [
    ...Object.entries(keyPairs).map(([label, pair]) => `${label} ${pair.publicKey} ${digest(pair.privateKey)}`),
    ...Object.entries(values).map(([label, value]) => `${label} ${value}`),
  ].map((line) => `version ${version} ${line}`);
}

for (const [name, rootSecret] of Object.entries({ "secrets-v1": ROOT_SECRET, "secrets-v2": `v2.${ROOT_SECRET}` }))
  test(`${name}: a root secret derives the released passwords, keys and certificates`, () => {
    const existingHosts = DerivedSecrets.of(
      { root: rootSecret },
      {
        source: "existing",
        clusterName: "acme",
        secretVersions: { sshKey: 1, hostKeys: 1, vrrpPassword: 1, databasePassword: 1 },
      },
    );
    assertStillHas(name, [
      ...listSecrets(rootSecret, 1),
      ...listSecrets(rootSecret, 2),
      `existing hosts vrrp-password ${existingHosts.vrrpPassword()}`,
    ]);
  });
