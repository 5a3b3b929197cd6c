import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { createSelfSignedCertificate } from "../../../dev/harness/certificate.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { checkAcmeCertificates } from "../../../commands/verify/checks/acme.ts";
import { checkDaemons } from "../../../commands/verify/checks/daemons.ts";
import { checkDeployedFiles } from "../../../commands/verify/checks/files.ts";
import { checkFailedSystemdUnits } from "../../../commands/verify/checks/system.ts";
import { parseMachineFacts } from "../../../commands/verify/gather/facts.ts";
import { buildInspectionScript } from "../../../commands/verify/gather/machine.ts";
import type { RawStack } from "../../support/specs.ts";
import { SlowAppServer } from "../harness/app.ts";
import {
  assertDone,
  ensureInitialMaster,
  ExternalClient,
  listHeldVips,
  untilMaster,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Pebble, PEBBLE_DIRECTORY } from "../harness/pebble.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

/* Issues and renews certificates with pebble. Each test continues from the state that the previous one left. */

const [IPV4_VIP, IPV6_VIP] = RENDERED_VIPS as [string, string];
/** Each name resolves in one IP family only, so an order succeeds only if both families answer the challenge. */
const DNS_RECORDS = `${IPV4_VIP} www.example.com\n${IPV6_VIP} six.example.com`;
const ACME = {
  acme: { domains: ["www.example.com", "six.example.com"], email: "ops@example.com", directory: PEBBLE_DIRECTORY },
};
const PEM = "/etc/haproxy/certs/www.pem";

let site: Site, client: ExternalClient, app: SlowAppServer, pebble: Pebble;
let lb1: Machine, lb2: Machine;
let supplied: { certificate: string; privateKey: string };
let caFile: string;
let rootSecret = "the first root secret";
const deployed = new Map<Machine, DeployedMachine>();

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  pebble = await Pebble.start(site);
  lb1 = await bootBalancer("lb1");
  lb2 = await bootBalancer("lb2");
  supplied = await createSelfSignedCertificate(site.directory);
  caFile = join(site.directory, "trusted.pem");
  writeFileSync(caFile, pebble.root + supplied.certificate);
});
after(() => {
  app.stop();
  site.close();
});

async function bootBalancer(name: string): Promise<Machine> {
  const machine = await site.boot(name, ["external", "internal"]);
  await pebble.prepareClient(machine);
  // Test machines have no SSH host keys, so sshd would be reported as a failed unit.
  await machine.output("systemctl stop ssh && systemctl reset-failed");
  return machine;
}

/** Pushes the rendered secrets and files of a stack with one certificate, and returns the output. */
async function deploy(machine: Machine, certificate: RawStack, name = "www"): Promise<string> {
  const web = { http: 80, https: 443, certificate: name, servers: "app", healthCheck: "/healthz" };
  const plan = createPlan(testNetworkSpec({ certificates: { [name]: certificate }, services: { web } }));
  const node = plan.loadBalancers.find(({ id }) => id.endsWith(machine === lb1 ? "1" : "2"))!;
  const configured = { root: rootSecret, vrrpPassword: "s3cr3tPW", certificateKeys: { [name]: supplied.privateKey } };
  const bundles = {
    secrets: renderServerSecrets(plan, node, configured, new DerivedSecrets(rootSecret)),
    files: renderLoadBalancerFiles(plan, node),
  };
  let output = "";
  for (const bundle of ["secrets", "files"] as const) {
    const result = await machine.push("load-balancer", bundle, bundleFiles(bundles[bundle]));
    assertDone(result);
    output += result.text;
  }
  const files = Object.values(bundles)
    .flat()
    .map(({ path, text, mode }) => ({ path, text, mode: mode.slice(1), owner: "root:root", part: "config" }));
  deployed.set(machine, { id: node.id, name: machine.name, role: node.role, files } as DeployedMachine);
  return output;
}

/** Runs the checks of `ha-cluster verify` that concern certificates, files and units. */
async function verify(): Promise<string> {
  const servers = await Promise.all(
    [lb1, lb2].map(async (each) => {
      const machine = deployed.get(each)!;
      const { stdout } = await each.run("sh", buildInspectionScript(machine));
      return { machine, facts: parseMachineFacts(each.name, stdout, { before: 0, after: 0 }) };
    }),
  );
  const checks = [checkDeployedFiles, checkDaemons, checkFailedSystemdUnits];
  return servers
    .flatMap(({ machine, facts }) => checks.flatMap((check) => check(machine, facts)))
    .concat(checkAcmeCertificates(servers, new Date()))
    .map(({ severity, where, what, found }) => `${severity} ${where} ${what}: ${found}`)
    .join("\n");
}

async function setDns(records: string, ...machines: Machine[]): Promise<void> {
  for (const machine of machines) await machine.output(`echo '127.0.0.1 localhost\n${records}' >/etc/hosts`);
}

/** Runs the timer's service now, after any run that is in progress. */
async function runRenewalService(...machines: Machine[]): Promise<void> {
  for (const machine of machines)
    await machine.output("flock /run/ha-cluster-acme.lock true && systemctl restart ha-cluster-acme.service");
}

/** Moves the recorded issue time to 2001, which puts the certificate in the last third of its lifetime. */
async function makeRenewalDue(...machines: Machine[]): Promise<void> {
  for (const machine of machines)
    await machine.output("systemctl stop ha-cluster-acme.timer; flock /run/ha-cluster-acme.lock true");
  for (const machine of machines) await machine.output(`sed -i '1s/[0-9]*$/1000000000/' ${PEM}`);
  for (const machine of machines) await machine.output("systemctl start ha-cluster-acme.timer");
}

const readServedCertificate = (): Promise<string> =>
  pebble.machine.output(`openssl s_client -connect ${IPV4_VIP}:443 </dev/null | openssl x509 -noout -issuer -serial`);

const readInstalledCertificate = (machine: Machine): Promise<string> =>
  machine.output(`openssl x509 -in ${PEM} -noout -issuer -serial`);

async function untilIssued(previous = ""): Promise<void> {
  const isNew = (served: string): boolean => served !== previous && served.includes("Pebble");
  await until("a new certificate is served", readServedCertificate, isNew, { seconds: 120, intervalMs: 1000 });
}

/** Sends HTTPS requests that validate the certificate, over both IP families. */
async function withoutFailedRequests(action: () => Promise<void>): Promise<void> {
  const traffic = Traffic.start(
    [IPV4_VIP, `[${IPV6_VIP}]`].map((host) => ({ url: `https://${host}/`, caFile, servername: "www.example.com" })),
    { perSecond: 5, timeout: 10_000, via: (...command) => client.wrapCommand(...command) },
  );
  const untilMoreRequests = (count = traffic.attempts.length) =>
    until(
      "requests complete",
      () => Promise.resolve(traffic.attempts.length),
      (now) => now > count + 10,
    );
  try {
    await untilMoreRequests();
    await action();
    await untilMoreRequests();
  } finally {
    await traffic.stop();
  }
  assert.deepEqual(
    traffic.attempts.filter(({ ok }) => !ok),
    [],
  );
  console.log(`${traffic.attempts.length} requests, none failed`);
}

test("a cluster is built before DNS points at it, and does not repeat the failed order", async () => {
  for (const machine of [lb1, lb2]) assert.match(await deploy(machine, ACME), /installed lego.*self-signed/s);
  await ensureInitialMaster(lb1, [lb2], RENDERED_VIPS);
  await runRenewalService(lb1, lb2);
  const orders = await pebble.countOrders();
  await runRenewalService(lb1);
  assert.equal(await pebble.countOrders(), orders);
  assert.equal(await client.get(`https://${IPV4_VIP}/`, 10), "served");
  const plain = await pebble.machine.output(`curl -s -H 'Host: www.example.com' http://${IPV4_VIP}/`);
  assert.equal(plain, "served", "clients must not be redirected to the placeholder");
  assert.match(await verify(), /^drift lb1 www: the last order failed: .*example\.com.*\ndrift lb2 www: .*$/);
});

test("once DNS is set, one order gives every load balancer the certificate", async () => {
  const orders = await pebble.countOrders();
  await setDns(DNS_RECORDS, pebble.machine, lb1, lb2);
  await untilIssued();
  await runRenewalService(lb2);
  assert.equal(await readInstalledCertificate(lb2), await readServedCertificate());
  assert.equal(await pebble.countOrders(), orders + 1);
  assert.equal(await verify(), "");
});

test("challenges for other hosts and malformed tokens are routed like any request", async () => {
  const get = (host: string, token: string): Promise<string> =>
    pebble.machine.output(`curl -s -w ' %{http_code}' http://${host}/.well-known/acme-challenge/${token}`);
  assert.match(await get("www.example.com", "a-b_C"), /^a-b_C\.\S+ 200$/);
  assert.equal(await get("www.example.com", "a.html"), "301", "the issued certificate turns the redirect on");
  assert.equal(await get(IPV4_VIP, "a-b_C"), "served 200");
});

test("certificates are shared only with clients that have this cluster's identity", async () => {
  const other = new DerivedSecrets("another cluster").acmePeerIdentity("198.51.100.194");
  await lb2.run("cat >/root/other.pem", other);
  // A CA in the system's trust store must not be accepted either.
  await lb1.run("cat >>/etc/ssl/certs/ca-certificates.crt && systemctl restart ha-cluster-acme-share", other);
  const download = async (options: string): Promise<string> =>
    (await lb2.run(`socat -u OPENSSL:$(head -n 1 /etc/ha-cluster/acme-peers),verify=0${options} -`)).stdout;
  await until(
    "a peer gets the key",
    () => download(",cert=/etc/ha-cluster/acme-peer.pem"),
    (text) => text.includes("PRIVATE KEY"),
  );
  assert.equal(await download(",cert=/root/other.pem"), "");
  assert.equal(await download(""), "");
});

test("a failed renewal keeps the certificate, and the retry needs no reload and survives a push", () =>
  withoutFailedRequests(async () => {
    const [previous, orders] = [await readServedCertificate(), await pebble.countOrders()];
    const processes = await lb1.output("pidof haproxy");
    await setDns("", pebble.machine);
    await makeRenewalDue(lb1, lb2);
    await runRenewalService(lb1, lb2, lb1);
    assert.equal(await pebble.countOrders(), orders + 1);
    assert.equal(await readServedCertificate(), previous);
    assert.match(await verify(), /^drift lb1 www: the last order failed: .*\nwarning lb2 www: due for renewal/);

    await setDns(DNS_RECORDS, pebble.machine);
    await lb1.output(`sed -i "s/^[0-9]*/$(date -d '-10 min' +%s)/" /var/lib/ha-cluster/acme/www/failure-*`);
    await runRenewalService(lb1, lb2);
    const renewed = await readServedCertificate();
    assert.notEqual(renewed, previous);
    assert.match(await deploy(lb1, ACME), /secrets: nothing to change.*\n.*files: nothing to change/);
    for (const machine of [lb1, lb2]) assert.equal(await readInstalledCertificate(machine), renewed);
    assert.equal(await lb1.output("pidof haproxy"), processes);
    assert.equal(await verify(), "");
  }));

test("renewal survives the loss of the active load balancer, whose replacement copies the certificate", async () => {
  const [previous, orders] = [await readServedCertificate(), await pebble.countOrders()];
  lb1.powerOff();
  await untilMaster(lb2, RENDERED_VIPS);
  await makeRenewalDue(lb2);
  await untilIssued(previous);
  lb1 = await bootBalancer("lb1new");
  await setDns(DNS_RECORDS, lb1);
  assert.match(await deploy(lb1, ACME), /acme: installed certificate www.*haproxy: started/s);
  assert.equal(await readInstalledCertificate(lb1), await readServedCertificate());
  assert.equal(await pebble.countOrders(), orders + 1);
});

async function deployStandbyFirst(certificate: RawStack, name?: string): Promise<void> {
  const isLb1Active = (await listHeldVips(lb1, RENDERED_VIPS)).length > 0;
  for (const machine of isLb1Active ? [lb2, lb1] : [lb1, lb2]) await deploy(machine, certificate, name);
}

test("switching to a supplied certificate and back to ACME fails no request", () =>
  withoutFailedRequests(async () => {
    for (const machine of [lb1, lb2]) await machine.raiseCpuPriority();
    await deployStandbyFirst(supplied);
    assert.match(await readServedCertificate(), /^issuer=CN ?= ?www\.example\.com/);
    assert.equal(await lb1.output("find /etc -name '*acme*'; systemctl list-units -q 'ha-cluster-acme*'"), "");
    await deployStandbyFirst(ACME);
    await runRenewalService(lb1, lb2, lb1);
    await untilIssued();
    assert.equal(await verify(), "");
  }));

test("renaming the certificate and rotating the root secret need no order, and a manual renewal is shared", () =>
  withoutFailedRequests(async () => {
    const previous = await readServedCertificate();
    rootSecret = "the second root secret";
    await deployStandbyFirst(ACME, "shop");
    assert.equal(await readServedCertificate(), previous);
    assert.equal(await lb1.output("ls /etc/haproxy/certs"), "shop.pem");
    await lb1.output("/opt/ha-cluster/acme.sh renew shop");
    await runRenewalService(lb2);
    assert.notEqual(await readServedCertificate(), previous);
    assert.equal(await verify(), "");
  }));
