import assert from "node:assert/strict";
import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../../../clients/ssh/balancers/vipHolders.ts";
import { until } from "../../../../clients/process/poll.ts";
import {
  hostSnapshotScript,
  type HandwrittenSettings,
  renderHandwrittenHaproxy,
  renderHandwrittenKeepalived,
} from "../../../support/handwrittenConfigs.ts";
import { MASTER_TRANSITIONS_COMMAND, parseVipMoveTimes } from "../../../support/vipMoves.ts";
import { CERTIFICATE, PRIVATE_KEY } from "../../../unit/core/config/fixtures/pem.ts";
import { INTERNAL_VIP, lab, VIPS } from "../support.ts";

/** A load balancer that a customer created with the openstack client, without ha-cluster. */
export interface Host {
  name: string;
  datacenter: string;
  external: { ipv4: string; ipv6: string };
  internal: string;
}

const OWNER = "acme";

/** Port security allows each `ipv6` address from the start, but only the IPv6 rollout configures it. */
export const HOSTS: Host[] = [1, 2, 3].map((number) => ({
  name: `${OWNER}-lb${number}`,
  datacenter: `dc${number}`,
  external: { ipv4: `203.0.113.${200 + number}`, ipv6: `2001:db8:46:67a${number}::1` },
  internal: `198.51.100.${140 + number}`,
}));

/** An unconfigured application host. SSH uses the first load balancer as a jump host. */
export const APP_HOST = { name: `${OWNER}-web1`, datacenter: "dc1", internal: "198.51.100.151" };

/** The load balancer whose external SSH port is closed. SSH uses the first load balancer as a jump host. */
export const JUMP_ONLY_HOST = HOSTS[2]!;
export const USER = "debian";
export const VIP = VIPS.www;
export const VRRP_PASSWORD = "hunter2";
/** The host name in the certificate, which HAProxy serves both before and after the takeover. */
export const SERVER_NAME = "www.acme.example";
export { CERTIFICATE, PRIVATE_KEY };

const CERTIFICATE_PATH = "/etc/haproxy/certs/www.pem";
const MANUAL_CONFIG: HandwrittenSettings = {
  vip: VIP.ipv4,
  internalVip: INTERNAL_VIP,
  password: VRRP_PASSWORD,
  backends: HOSTS.map(({ internal }) => `${internal}:8080`),
  certificate: CERTIFICATE_PATH,
  hasAccessRules: true,
};

const NETWORK = `${OWNER}-internal`;
const KEYPAIR = `${OWNER}-ops`;
const GROUPS = ["open", "hidden", "internal"].map((name) => `${OWNER}-${name}`);

/** Lists the openstack commands that create the network, security groups, ports and servers. */
function listCreateCommands(publicKeyFile: string): string[] {
  const rule = (group: string, flags: string): string => `security group rule create --ingress ${flags} ${group}`;
  const services = (group: string): string[] => [
    `security group create ${group}`,
    ...["IPv4", "IPv6"].flatMap((family) => [
      ...[80, 443].map((port) => rule(group, `--ethertype ${family} --protocol tcp --dst-port ${port}`)),
      rule(group, `--ethertype ${family} --protocol vrrp`),
      rule(group, `--ethertype ${family} --protocol ${family === "IPv4" ? "icmp" : "ipv6-icmp"}`),
    ]),
  ];
  const [open, hidden, internal] = GROUPS as [string, string, string];
  return [
    `keypair create --public-key ${publicKeyFile} ${KEYPAIR}`,
    `network create ${NETWORK}`,
    `subnet create --network ${NETWORK} --subnet-range 198.51.100.128/25 --gateway none --no-dhcp ${NETWORK}`,
    ...services(open),
    rule(open, "--ethertype IPv4 --protocol tcp --dst-port 22"),
    ...services(hidden),
    `security group create ${internal}`,
    rule(internal, "--ethertype IPv4 --remote-ip 198.51.100.128/25"),
    `port create --network ${NETWORK} --fixed-ip subnet=${NETWORK},ip-address=${APP_HOST.internal} --security-group ${internal} ${APP_HOST.name}`,
    `server create --image debian-12 --flavor m1.tiny --availability-zone ${APP_HOST.datacenter} --key-name ${KEYPAIR} --port ${APP_HOST.name} ${APP_HOST.name}`,
    ...HOSTS.flatMap((host) => {
      const pairs = (addresses: string[]): string =>
        addresses.map((address) => `--allowed-address ip-address=${address}`).join(" ");
      return [
        `port create --network external --fixed-ip subnet=external-ipv4,ip-address=${host.external.ipv4} ` +
          `${pairs([VIP.ipv4, VIP.ipv6, host.external.ipv6])} --security-group ${host === JUMP_ONLY_HOST ? hidden : open} ${host.name}-external`,
        `port create --network ${NETWORK} --fixed-ip subnet=${NETWORK},ip-address=${host.internal} ` +
          `${pairs([INTERNAL_VIP])} --security-group ${internal} ${host.name}-internal`,
        `server create --image debian-12 --flavor m1.tiny --availability-zone ${host.datacenter} --key-name ${KEYPAIR} ` +
          `--port ${host.name}-external --port ${host.name}-internal ${host.name}`,
      ];
    }),
  ];
}

/** Creates and configures the hosts, with a static web server as each backend. Returns when the VIP responds. */
export async function createHosts(publicKeyFile: string): Promise<void> {
  await lab.runOpenStackBatch(listCreateCommands(publicKeyFile));
  await Promise.all([...HOSTS.map(configureHost), lab.waitForFirstBoot(APP_HOST.name)]);
  await until(
    `the manually configured cluster to respond at ${VIP.ipv4}`,
    () => lab.runInClientNamespace("curl", "--silent", "--fail", "--max-time", "2", `http://${VIP.ipv4}/`),
    ({ code }) => code === 0,
  );
  await waitForVipHolder(VIP.ipv4, INTERNAL_VIP);
}

async function configureHost({ name, internal }: Host): Promise<void> {
  await lab.waitForFirstBoot(name);
  const write = (path: string, owner: string, mode: string, text: string): string =>
    `mkdir -p ${path.replace(/\/[^/]*$/, "")}; cat >${path} <<'END OF FILE'\n${text}END OF FILE\nchown ${owner} ${path}; chmod ${mode} ${path}\n`;
  const script = [
    "set -e\n",
    write("/etc/keepalived/keepalived.conf", "root:root", "0640", renderHandwrittenKeepalived(MANUAL_CONFIG)),
    write("/etc/haproxy/haproxy.cfg", "haproxy:root", "0644", renderHandwrittenHaproxy(MANUAL_CONFIG)),
    write(CERTIFICATE_PATH, "haproxy:haproxy", "0440", CERTIFICATE + PRIVATE_KEY),
    `mkdir -p /srv/www; echo ${name} >/srv/www/index.html\n`,
    `systemd-run --quiet --unit=app python3 -m http.server --bind ${internal} --directory /srv/www 8080\n`,
    "systemctl --quiet enable --now haproxy keepalived\n",
  ].join("");
  const { code, stderr } = await lab.sshWithInput(name, "sh", script);
  assert.equal(code, 0, stderr);
}

export function snapshotHosts(): Promise<string[]> {
  return Promise.all(
    [...HOSTS, APP_HOST].map(({ name }) => lab.sshOrThrow(name, hostSnapshotScript([VIP.ipv4, INTERNAL_VIP]))),
  );
}

/** Lists the project's cloud resources, for a later comparison. */
export async function snapshotCloud(): Promise<string[]> {
  const session = await lab.openSession();
  const lists = await Promise.all([
    ...["servers", "os-keypairs"].map((path) => session.read<object>("compute", path)),
    ...["ports", "networks", "security-groups"].map((path) => session.read<object>("network", `v2.0/${path}`)),
  ]);
  const fields = ["id", "keypair", "name", "status", "device_id", "fixed_ips", "ip_address"];
  return lists
    .flatMap((list) => (Object.values(list)[0] as object[]).map((each) => JSON.stringify(each, fields)))
    .sort();
}

/** Waits until exactly one host holds all these addresses, and returns its name. */
export async function waitForVipHolder(...addresses: string[]): Promise<string> {
  const holders = async (): Promise<string[][]> => {
    const shown = await Promise.all(
      HOSTS.map(async ({ name }) => ({ name, text: await lab.sshOrThrow(name, SHOW_ADDRESSES_COMMAND) })),
    );
    return addresses.map((address) =>
      shown.filter(({ text }) => holdsVip(text.split("\n"), address)).map(({ name }) => name),
    );
  };
  const seen = await until(
    `one host to have ${addresses.join(", ")}`,
    holders,
    (each) => each.every((names) => names.length === 1 && names[0] === each[0]![0]),
    { seconds: 40 },
  );
  return seen[0]![0]!;
}

/** Reads the times at which the VIP moved from the hosts' journals. */
export async function readVipMoveTimes(): Promise<number[]> {
  return parseVipMoveTimes(
    await Promise.all(HOSTS.map(({ name }) => lab.sshOrThrow(name, MASTER_TRANSITIONS_COMMAND))),
  );
}
