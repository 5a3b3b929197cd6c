import { createHash, hash, type KeyObject } from "node:crypto";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, secretFile, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { AcmeCertificate } from "../../../config/spec.ts";
import { ACME_SHARE_PORT } from "../plan/acme.ts";
import type { Frontend } from "../plan/haproxy.ts";
import type { Plan, PlannedLoadBalancer, PlannedServer } from "../../../plan/plan.ts";
import type { DerivedSecrets } from "../../../secrets/derive.ts";

/* The files for ACME certificates. core/tiers/balancer/server/acme-store.sh describes their formats. */

export const ACME_CERTIFICATES_FILE = "/etc/ha-cluster/acme-certificates";
export const ACME_TIMER = "ha-cluster-acme.timer";
export const ACME_SHARE_SERVICE = "ha-cluster-acme-share.service";

const DOMAINS_FILE = "/etc/haproxy/acme-domains";
const THUMBPRINT_FILE = "/etc/haproxy/acme-thumbprint.map";
const ACCOUNT_KEY_FILE = "/etc/ha-cluster/acme-account.key";
const PEER_IDENTITY_FILE = "/etc/ha-cluster/acme-peer.pem";

/**
 * Renders the haproxy rule that answers HTTP-01 challenges (RFC 8555 section 8.3). The response depends only on the
 * token and the account key, so every load balancer can answer. The rule must precede redirects and access rules.
 */
export function renderAcmeChallengeRule({ answersAcmeChallenges }: Frontend): string {
  if (!answersAcmeChallenges) return "";
  const response = `%[path,field(4,/)].%[str(key),map(${THUMBPRINT_FILE})]`;
  const conditions = [
    "{ path_beg /.well-known/acme-challenge/ }",
    "{ path,field(4,/) -m reg ^[A-Za-z0-9_-]+$ }",
    `{ hdr(host),field(1,:) -i -f ${DOMAINS_FILE} }`,
  ];
  return `    http-request return status 200 content-type text/plain lf-string ${response} if ${conditions.join(" ")}\n`;
}

export function renderAcmeFiles({ acmeCertificates, loadBalancers }: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  if (!acmeCertificates) return [];
  const list = (path: string, lines: string[]): ConfigFile => file(path, lines.map((line) => `${line}\n`).join(""));
  const peers = loadBalancers
    .filter(({ id }) => id !== node.id)
    .map(({ internal }) => `${internal}:${ACME_SHARE_PORT}`);
  return [
    list(ACME_CERTIFICATES_FILE, acmeCertificates.map(formatAcmeCertificateLine)),
    list("/etc/ha-cluster/acme-peers", peers.sort()),
    list(DOMAINS_FILE, [...new Set(acmeCertificates.flatMap(({ domains }) => domains))]),
    file("/etc/systemd/system/ha-cluster-acme.service", RENEWAL_SERVICE_TEXT),
    file(`/etc/systemd/system/${ACME_TIMER}`, RENEWAL_TIMER_TEXT),
    file(`/etc/systemd/system/${ACME_SHARE_SERVICE}`, renderShareService(node)),
  ];
}

function formatAcmeCertificateLine({ name, directory, email, domains }: AcmeCertificate): string {
  const digest = createHash("sha256").update([directory, ...domains.toSorted()].join(" "));
  return [name, digest.digest("hex").slice(0, 12), directory, email, ...domains].join(" ");
}

const RENEWAL_SERVICE_TEXT = `[Unit]
Description=Synchronize and renew ACME certificates

[Service]
Type=oneshot
ExecStart=${SERVER_SCRIPTS_DIR}/acme.sh run
# Log the script's output, but not systemd's messages about every run.
SyslogLevel=notice
LogLevelMax=notice
${renderSystemdSandbox()}ReadWritePaths=/etc/haproxy/certs
`;

const RENEWAL_TIMER_TEXT = `[Unit]
Description=Check the ACME certificates every minute

[Timer]
OnActiveSec=5
OnUnitInactiveSec=60
AccuracySec=1

[Install]
WantedBy=timers.target
`;

function renderShareService({ internal }: PlannedLoadBalancer): string {
  const listener = `OPENSSL-LISTEN:${ACME_SHARE_PORT},pf=ip4,bind=${internal},reuseaddr,fork,max-children=32,keepalive`;
  const mutualTls = `cert=${PEER_IDENTITY_FILE},cafile=${PEER_IDENTITY_FILE},verify=1`;
  return `[Unit]
Description=Share ACME certificates with the other load balancers over mutual TLS
After=network.target

[Service]
ExecStart=/usr/bin/socat -U -T 10 ${listener},${mutualTls} "EXEC:${SERVER_SCRIPTS_DIR}/acme.sh export"
SuccessExitStatus=143
Restart=always
RestartSec=5
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
}

export function renderAcmeSecretFiles(plan: Plan, node: PlannedServer, derived: DerivedSecrets): ConfigFile[] {
  if (!plan.acmeCertificates || node.role !== "load-balancer") return [];
  const accountKey = derived.acmeAccountKey();
  return [
    secretFile(ACCOUNT_KEY_FILE, accountKey.export({ format: "pem", type: "sec1" })),
    secretFile(THUMBPRINT_FILE, `key ${computeJwkThumbprint(accountKey)}\n`),
    secretFile(PEER_IDENTITY_FILE, derived.acmePeerIdentity(node.internal)),
  ];
}

/** Computes the thumbprint of an elliptic curve key (RFC 7638). */
function computeJwkThumbprint(key: KeyObject): string {
  const { crv, kty, x, y } = key.export({ format: "jwk" });
  return hash("sha256", JSON.stringify({ crv, kty, x, y }), "base64url");
}

/** Lists the paths of all ACME files that are pushed to a load balancer, including the secret ones. */
export function listAcmePaths(plan: Plan, node: PlannedLoadBalancer): string[] {
  if (!plan.acmeCertificates) return [];
  return [
    ...renderAcmeFiles(plan, node).map(({ path }) => path),
    ACCOUNT_KEY_FILE,
    THUMBPRINT_FILE,
    PEER_IDENTITY_FILE,
  ];
}
