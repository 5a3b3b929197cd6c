import { createPublicKey, hash, type KeyObject, sign, X509Certificate } from "node:crypto";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";
import { signWithEcdsa } from "./signWithEcdsa.ts";

/*
 * Certificates use Ed25519 (RFC 8410) or deterministic ECDSA, so that the same keys produce the same PEM on every run.
 * For the same reason they never expire (RFC 5280, 4.1.2.5), and are rotated instead.
 */

const ED25519 = new x509.AlgorithmIdentifier({ algorithm: "1.3.101.112" });
const ECDSA_WITH_SHA256 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" });
const COMMON_NAME_OID = "2.5.4.3";
const CERTIFICATE_VALIDITY = {
  notBefore: new Date("2020-01-01T00:00:00Z"),
  notAfter: new Date("9999-12-31T23:59:59Z"),
};

/** Creates a CA certificate in PEM format, either self-signed or cross-signed by `issuer`. */
export function createCaCertificate(key: KeyObject, issuer = key): string {
  return signCertificate(key, issuer, [
    createExtension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true),
    createExtension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign), true),
  ]);
}

/** Creates a PEM certificate for IP addresses. It also allows client authentication, for connections between peers. */
export function createServerCertificate(
  key: KeyObject,
  issuer: KeyObject,
  addresses: string | readonly string[],
  hostNames: readonly string[] = [],
): string {
  return signCertificate(key, issuer, [
    createExtension(
      x509.id_ce_subjectAltName,
      new x509.SubjectAlternativeName([
        ...[addresses].flat().map((iPAddress) => new x509.GeneralName({ iPAddress })),
        ...hostNames.map((dNSName) => new x509.GeneralName({ dNSName })),
      ]),
    ),
    createExtension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth, x509.id_kp_clientAuth])),
  ]);
}

function signCertificate(key: KeyObject, issuer: KeyObject, extensions: x509.Extension[]): string {
  const isEcdsa = issuer.asymmetricKeyType === "ec";
  const signatureAlgorithm = isEcdsa ? ECDSA_WITH_SHA256 : ED25519;
  const serial = truncatedSha256(
    exportPublicKey(key),
    ...extensions.map((each) => Buffer.from(AsnConvert.serialize(each))),
  );
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // The leading 1 keeps the serial number positive and free of leading zeros.
    serialNumber: Uint8Array.of(1, ...serial).buffer,
    signature: signatureAlgorithm,
    issuer: distinguishedNameForKey(issuer),
    subject: distinguishedNameForKey(key),
    validity: new x509.Validity(CERTIFICATE_VALIDITY),
    subjectPublicKeyInfo: AsnConvert.parse(exportPublicKey(key), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([
      ...extensions,
      createExtension(
        x509.id_ce_subjectKeyIdentifier,
        new x509.SubjectKeyIdentifier(truncatedSha256(exportPublicKey(key))),
      ),
      createExtension(
        x509.id_ce_authorityKeyIdentifier,
        new x509.AuthorityKeyIdentifier({
          keyIdentifier: new x509.KeyIdentifier(truncatedSha256(exportPublicKey(issuer))),
        }),
      ),
    ]),
  });
  const content = Buffer.from(AsnConvert.serialize(tbsCertificate));
  const signatureValue = Uint8Array.from(isEcdsa ? signWithEcdsa(content, issuer) : sign(null, content, issuer)).buffer;
  const signed = new x509.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue });
  return new X509Certificate(Buffer.from(AsnConvert.serialize(signed))).toString();
}

function createExtension(extnID: string, value: object, critical = false): x509.Extension {
  return new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
}

/**
 * Derives a certificate's distinguished name from its key, because certificate chains are built by name and two
 * certificate authorities coexist during a rotation.
 */
function distinguishedNameForKey(key: KeyObject): x509.Name {
  const value = new x509.AttributeValue({
    utf8String: `ha-cluster-${truncatedSha256(exportPublicKey(key)).toString("hex")}`,
  });
  return new x509.Name([
    new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type: COMMON_NAME_OID, value })]),
  ]);
}

function exportPublicKey(key: KeyObject): Buffer {
  return createPublicKey(key).export({ format: "der", type: "spki" });
}

function truncatedSha256(...parts: Buffer[]): Buffer {
  return hash("sha256", Buffer.concat(parts), "buffer").subarray(0, 16);
}
