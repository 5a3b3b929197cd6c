import { createHmac, createPrivateKey, hkdfSync, type KeyObject, scryptSync } from "node:crypto";
import { INITIAL_SECRET_VERSIONS, type Secrets } from "../config/spec.ts";
import {
  rootSecretFingerprintOf,
  secretVersionNumber,
  type SecretVersion,
  type PlannedSecretVersions,
} from "../plan/versions.ts";
import { type KeyKind, type KeyPair, keyPairFromSeed, SEED_BYTES } from "./openssh.ts";
import { createCaCertificate, createServerCertificate } from "./x509.ts";

/**
 * The prefix of version 2 root secrets. These are stretched with scrypt and salted with the cluster name, so each
 * cluster derives different secrets. Root secrets without the prefix keep the original derivation.
 */
export const ROOT_SECRET_V2_PREFIX = "v2.";

/**
 * The scrypt parameters, which make each guess of `rootSecret` cost 64 MiB and about 0.2 s. Offline guessing is
 * possible because every server exposes a derived public host key.
 */
const SCRYPT_COST = { N: 2 ** 16, r: 8, p: 1, maxmem: 2 ** 27 };

const stretchedRootSecrets = new Map<string, Buffer>();

/** Cached, because several stages of a run derive secrets. */
function stretchRootSecret(text: string, cluster: string): Buffer {
  const key = JSON.stringify([text, cluster]);
  const stretched = stretchedRootSecrets.get(key) ?? scryptSync(text, `ha-cluster v2/${cluster}`, 32, SCRYPT_COST);
  stretchedRootSecrets.set(key, stretched);
  return stretched;
}

/** The key material from the stack's `rootSecret`. With the `v2.` prefix, the material is specific to the cluster. */
class RootSecret {
  private readonly material: string | Buffer;
  private readonly salt: string;

  constructor(text: string, cluster: string) {
    const isV2 = text.startsWith(ROOT_SECRET_V2_PREFIX);
    this.material = isV2 ? stretchRootSecret(text, cluster) : text;
    this.salt = isV2 ? "ha-cluster v2" : "ha-cluster v1";
  }

  deriveBytes(label: string, length: number): Buffer {
    return Buffer.from(hkdfSync("sha256", this.material, this.salt, label, length));
  }
}

/**
 * Derives all secrets of a stack from its root secret (HKDF-SHA256, RFC 5869). Only the root secret has to be stored,
 * backed up or rotated, and every `pulumi up` derives the same secrets from it.
 */
export class DerivedSecrets {
  private readonly root: RootSecret;
  private readonly previousRootSecret: RootSecret | undefined;
  private readonly keyPairCache = new Map<string, KeyPair>();
  private readonly versions: PlannedSecretVersions;

  /**
   * @param cluster the unique name of the cluster, which cannot be changed after creation
   * @param former the previous root secret, used for secret versions that do not belong to the current one
   */
  constructor(root: string, versions: PlannedSecretVersions = INITIAL_SECRET_VERSIONS, cluster = "", former?: string) {
    this.versions = versions;
    this.root = new RootSecret(root, cluster);
    this.previousRootSecret = former === undefined ? undefined : new RootSecret(former, cluster);
  }

  /** Creates the secrets of a stack. Existing hosts have no permanent cluster name, and need only the VRRP password. */
  static of(
    { root, formerRoot }: Pick<Secrets, "root" | "formerRoot">,
    {
      source,
      clusterName,
      secretVersions,
    }: { source: string; clusterName: string; secretVersions: PlannedSecretVersions },
  ): DerivedSecrets {
    return new DerivedSecrets(root, secretVersions, source === "existing" ? "" : clusterName, formerRoot);
  }

  /** The SSH key that ha-cluster uses to log in to every server. */
  clientKey(version = this.versions.sshKey): KeyPair {
    return this.deriveKeyPair("ssh-client-key", version, "ha-cluster");
  }

  /** The SSH host key of a server. */
  hostKey(server: string, version = this.versions.hostKeys): KeyPair {
    return this.deriveKeyPair(`ssh-host-key/${server}`, version, server, hostKeyKindForVersion(version));
  }

  /**
   * The temporary host key of a server created in deployment number `run`. This key authenticates the server once, to
   * install the permanent host key. Both keys have the same type.
   */
  firstHostKey(server: string, run: number): KeyPair {
    const version = this.versions.hostKeys;
    return this.deriveKeyPair(
      `ssh-first-host-key/${server}/run ${run}`,
      version,
      server,
      hostKeyKindForVersion(version),
    );
  }

  /**
   * Derives the VRRP password: eight characters, because keepalived ignores the rest (auth_pass in keepalived.conf(5)).
   */
  vrrpPassword(version = this.versions.vrrpPassword): string {
    return this.derivePassword("vrrp-password", version, 8);
  }

  databasePassword(user: string, version = this.versions.databasePassword): string {
    return this.derivePassword(`database-password/${user}`, version, 32);
  }

  /**
   * The CA certificate (PEM) that applications use to verify the database servers. It is rotated with the database
   * password, and its private key is never stored on a server.
   */
  databaseCaCertificate(version = this.versions.databasePassword, kind: KeyKind = "ed25519"): string {
    return createCaCertificate(this.deriveTlsKey("authority", version, kind));
  }

  /**
   * The PEM bundle for the database servers at `address`: the trusted CAs, the private key and the certificate chain.
   *
   * @param versions the versions that peers may still use, newest last. The earlier CAs cross-sign the newest one, so
   *   a peer that trusts any of them accepts the certificate.
   * @param members further addresses that the certificate is valid for
   */
  databaseCertificates(
    address: string,
    versions: readonly SecretVersion[] = [this.versions.databasePassword],
    kind: KeyKind = "ed25519",
    members: readonly string[] = [],
  ): string {
    const [key, authority] = [
      this.deriveTlsKey("node", versions.at(-1)!, kind),
      this.deriveTlsKey("authority", versions.at(-1)!, kind),
    ];
    return [
      ...versions.map((version) => this.databaseCaCertificate(version, kind)),
      key.export({ format: "pem", type: "pkcs8" }),
      // Older versions of node-postgres check the name "localhost" when they connect to an IP address.
      createServerCertificate(key, authority, [address, ...members], kind === "ecdsa" ? ["localhost"] : []),
      ...versions
        .slice(0, -1)
        .map((version) => createCaCertificate(authority, this.deriveTlsKey("authority", version, kind))),
    ].join("");
  }

  /** The password that applications ("clients") or the store's own servers ("peers") use to log in to a store. */
  storePassword(store: string, purpose: "clients" | "peers", version = this.versions.databasePassword): string {
    return this.derivePassword(`store-password/${store}/${purpose}`, version, 32);
  }

  /** The key of the cluster's ACME account. It is rotated with the VRRP password. */
  acmeAccountKey(): KeyObject {
    return createPrivateKey(this.deriveKeyPair("acme/account", this.versions.vrrpPassword, "", "ecdsa").pkcs8);
  }

  /**
   * The PEM certificate, CA and private key with which the load balancer at `address` shares ACME certificates over
   * mutual TLS. They are rotated with the VRRP password.
   */
  acmePeerIdentity(address: string): string {
    const derivePem = (label: string): string => this.deriveKeyPair(label, this.versions.vrrpPassword, "").pkcs8;
    const [key, authority] = [derivePem("acme/peer"), createPrivateKey(derivePem("acme/authority"))];
    return createServerCertificate(createPrivateKey(key), authority, address) + createCaCertificate(authority) + key;
  }

  /** The key that encrypts the storage cluster's Corosync traffic. It is rotated with the database password. */
  corosyncKey(): string {
    return this.derivePassword("corosync-key", this.versions.databasePassword, 255);
  }

  /**
   * Returns keyed fingerprints of `text`, which reveal nothing without the root secret: one for the current root
   * secret, and one for the previous root secret if there is one.
   */
  fingerprints(text: string): string[] {
    return [this.root, this.previousRootSecret].flatMap((root) =>
      root ? [createHmac("sha256", root.deriveBytes("marks", 32)).update(text).digest("hex").slice(0, 16)] : [],
    );
  }

  private deriveTlsKey(purpose: "authority" | "node", version: SecretVersion, kind: KeyKind): KeyObject {
    const label = `database-tls/${purpose}${kind === "ed25519" ? "" : `/${kind}`}`;
    return createPrivateKey(this.deriveKeyPair(label, version, "", kind).pkcs8);
  }

  private deriveKeyPair(label: string, version: SecretVersion, comment: string, kind: KeyKind = "ed25519"): KeyPair {
    const id = `${label} ${version}`;
    const [root, name] = [this.rootForVersion(version), versionedDerivationLabel(label, version)];
    const pair =
      this.keyPairCache.get(id) ??
      keyPairFromSeed(kind, root.deriveBytes(name, SEED_BYTES[kind]), root.deriveBytes(`${name}/check`, 4), comment);
    this.keyPairCache.set(id, pair);
    return pair;
  }

  /** Derives a password of letters and digits only, so that no file format needs to quote it. */
  private derivePassword(label: string, version: SecretVersion, length: number): string {
    return this.rootForVersion(version)
      .deriveBytes(versionedDerivationLabel(label, version), 4 * length)
      .toString("base64")
      .replace(/[^A-Za-z0-9]/g, "")
      .slice(0, length);
  }

  private rootForVersion(version: SecretVersion): RootSecret {
    if (rootSecretFingerprintOf(version) === rootSecretFingerprintOf(this.versions.sshKey)) return this.root;
    if (!this.previousRootSecret)
      throw new Error(`secret version ${version} was derived from a root secret that is not in the stack file`);
    return this.previousRootSecret;
  }
}

/**
 * Alternates the host key type between versions. sshd serves one key per type, so two consecutive versions can coexist.
 */
export function hostKeyKindForVersion(version: SecretVersion): KeyKind {
  return secretVersionNumber(version) % 2 === 1 ? "ed25519" : "ecdsa";
}

/** Appends the version to a derivation label. Version 1 has no suffix, for compatibility with unversioned secrets. */
function versionedDerivationLabel(label: string, version: SecretVersion): string {
  return secretVersionNumber(version) === 1 ? label : `${label}/version ${secretVersionNumber(version)}`;
}
