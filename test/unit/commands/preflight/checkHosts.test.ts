import assert from "node:assert/strict";
import { test } from "node:test";
import type { HostRequirements, ExpectedLoadBalancer } from "../../../../program/hosts/expected.ts";
import { type HostFacts, parseHostFacts, parseVrrpCapture } from "../../../../program/hosts/facts.ts";
import { checkHosts } from "../../../../commands/preflight/checkHosts.ts";
import { type HostInspection, planTestPackets } from "../../../../commands/preflight/inspectHosts.ts";

function host(number: number): ExpectedLoadBalancer {
  return {
    name: `lb${number}`,
    external: { ipv4: `203.0.113.1${number}`, ipv6: `2001:db8:45:${number}::1` },
    internal: `198.51.100.1${number}`,
    interfaces: { external: "eth0", internal: "eth1" },
    release: "debian-12",
  };
}

const EXPECTED: HostRequirements = {
  hosts: [host(1), host(2)],
  applications: [],
  vips: { ipv4: ["203.0.113.100"], ipv6: ["2001:db8:45:67bb::1"], internal: "198.51.100.1" },
  routerIds: [51, 52, 53],
  binds: [
    { address: "203.0.113.100", port: 80 },
    { address: "2001:db8:45:67bb::1", port: 80 },
  ],
  timeouts: { server: 60, tunnel: 3600 },
  backends: [{ address: "198.51.100.40", port: 8000 }],
};
const TEST_PACKETS = planTestPackets(EXPECTED);

function renderFactsOutput(number: number, more = ""): string {
  return `release debian-12
clock 1000.5
free / 5000
free /var 5000
address eth0 203.0.113.1${number}/24
address eth0 2001:db8:45:${number}::1/64
mtu eth0 1500
address eth1 198.51.100.1${number}/24
mtu eth1 1500
listener 127.0.0.1:80 other
listener [::]:22 sshd
listener 203.0.113.100:80 haproxy
sources-interfaces yes
nonlocal-bind 0
ipv6-disabled 0
${more}`;
}

function healthyInspection(number: number, more = ""): HostInspection {
  const marks = TEST_PACKETS.filter((packet) => packet.to.name === `lb${number}`).flatMap(({ tag }) => [
    `seen eth0 x ${tag}`,
    `passed - x ${tag}`,
  ]);
  return {
    host: EXPECTED.hosts[number - 1]!,
    facts: parseHostFacts(renderFactsOutput(number, more), 1_000_000, 1_001_000),
    vrrpCapture: parseVrrpCapture(["ready", ...marks, "advert eth0 203.0.113.11 51"].join("\n")),
    unreachableBackends: [],
  };
}

function findings(first: HostInspection, second: HostInspection = healthyInspection(2)): string[] {
  return checkHosts(EXPECTED, [first, second], TEST_PACKETS).map(
    ({ level, host: name, what }) => `${level} ${name}: ${what}`,
  );
}

function firstHostWith(change: Partial<HostFacts>): HostInspection {
  const look = healthyInspection(1);
  return { ...look, facts: { ...look.facts!, ...change } };
}

/** Returns a healthy host's inspection, except that the test packets matching `lost` did not arrive. */
function withLostPackets(number: number, lost: (packet: (typeof TEST_PACKETS)[number]) => boolean): HostInspection {
  const look = healthyInspection(number);
  const gone = new Set(TEST_PACKETS.filter(lost).map(({ tag }) => tag));
  const left = (words: Set<string>): Set<string> => new Set([...words].filter((word) => !gone.has(word)));
  const { receivedTags, tagsPassedByFirewall } = look.vrrpCapture!;
  return {
    ...look,
    vrrpCapture: {
      ...look.vrrpCapture!,
      receivedTags: left(receivedTags),
      tagsPassedByFirewall: left(tagsPassedByFirewall),
    },
  };
}

test("healthy hosts have no findings", () => {
  assert.deepEqual(findings(healthyInspection(1)), []);
});

test("parses the output of facts.sh", () => {
  const { facts } = healthyInspection(1, "missing openssl\nread-only /var\nno-interface eth7\nunattended haproxy\n");
  assert.deepEqual(facts?.autoUpgradedDaemons, ["haproxy"]);
  assert.deepEqual(facts.missingTools, ["openssl"]);
  assert.deepEqual(facts.readOnlyFolders, ["/var"]);
  assert.deepEqual(facts.missingInterfaces, ["eth7"]);
  assert.equal(facts.clockAheadMs, 0);
  assert.equal(facts.clockUncertaintyMs, 500);
  assert.deepEqual(facts.listeners[1], { address: "::", port: 22, process: "sshd" });
});

test("a host whose default route comes from router advertisements must configure it before disabling them", () => {
  const listHints = (more: string): string[] =>
    checkHosts(EXPECTED, [healthyInspection(1, more)], []).map(({ hint }) => hint);
  assert.deepEqual(listHints("obeys-routers eth1\n"), []);
  assert.match(listHints("obeys-routers eth0\n")[0]!, /^echo 'net.ipv6.conf.eth0.accept_ra = 0'/);
  assert.match(
    listHints("obeys-routers eth0\nroute-by-router eth0\n")[0]!,
    /^its default route comes from them: .* first, then echo/,
  );
});

test("one old keepalived causes a warning on every host, because the others cannot check its TTL", () => {
  const [lb1, lb2] = EXPECTED.hosts as [ExpectedLoadBalancer, ExpectedLoadBalancer];
  const hosts = [lb1, { ...lb2, release: "ubuntu-20.04" as const }];
  const looks = [healthyInspection(1), { ...healthyInspection(2, "release ubuntu-20.04\n"), host: hosts[1]! }];
  const said = checkHosts({ ...EXPECTED, hosts }, looks, TEST_PACKETS).filter(({ what }) =>
    what.includes("forged source from beyond a router"),
  );
  assert.deepEqual(
    said.map(({ host: name, level }) => [name, level]),
    [
      ["lb1", "warning"],
      ["lb2", "warning"],
    ],
  );
  for (const { what } of said) assert.match(what, /before 2.1 on lb2 cannot check the TTL/);
});

test("an unreachable host does not hide the findings of other hosts", () => {
  const gone: HostInspection = { host: EXPECTED.hosts[0]!, unreachable: "Connection refused", unreachableBackends: [] };
  assert.deepEqual(findings(gone, secondHostWith({ freeMibByFolder: { "/var": 3 } })), [
    "problem lb1: cannot be inspected: Connection refused",
    "problem lb2: only 3 MiB are free on /var",
  ]);
});

function secondHostWith(change: Partial<HostFacts>): HostInspection {
  const look = healthyInspection(2);
  return { ...look, facts: { ...look.facts!, ...change } };
}

const HOST_FACT_CASES: [Partial<HostFacts>, RegExp][] = [
  [
    { autoUpgradedDaemons: ["keepalived", "haproxy"] },
    /^warning lb1: lets unattended-upgrades update keepalived and haproxy$/,
  ],
  [{ release: "ubuntu-16.04" }, /problem lb1: runs ubuntu-16.04, but the stack file specifies debian-12/],
  [{ missingTools: ["openssl"] }, /warning lb1: openssl is missing/],
  [{ missingTools: ["perl"] }, /problem lb1: perl is missing/],
  [{ missingTools: ["sftp"] }, /problem lb1: sshd does not offer sftp/],
  [{ readOnlyFolders: ["/etc"] }, /problem lb1: \/etc is not writable/],
  [{ missingInterfaces: ["eth1"] }, /problem lb1: has no interface eth1/],
  [{ acceptRaInterfaces: ["eth0"] }, /^warning lb1: accepts router advertisements on eth0/],
  [
    { timeouts: { server: 300, tunnel: 300 } },
    /problem lb1: .* timeout server set to 300 s, but the new configuration would use 60 s/,
  ],
  [{ nonlocalBind: true }, /warning lb1: has net.ipv4.ip_nonlocal_bind set/],
  [{ ipv6Disabled: true }, /problem lb1: has IPv6 disabled/],
  [{ mtu: { eth0: 1500, eth1: 1400 } }, /warning lb1: has interfaces with different MTUs: eth0 1500, eth1 1400/],
  [{ clockAheadMs: 5000 }, /problem lb\d: its clock differs from the other hosts by -?5.0 s/],
  [
    { listeners: [{ address: "*", port: 80, process: "apache2" }] },
    /problem lb1: apache2 listens on \*:80, but haproxy must bind 203.0.113.100:80/,
  ],
  [
    { listeners: [{ address: "0.0.0.0", port: 80, process: "nginx" }] },
    /^problem lb1: nginx listens on 0.0.0.0:80, but haproxy must bind 203.0.113.100:80$/,
  ],
  [
    { addresses: { eth0: ["203.0.113.99/24", "2001:db8:45:1::1/64"], eth1: ["198.51.100.11/24"] } },
    /problem lb1: does not have 203.0.113.11 on eth0/,
  ],
  [
    { includesInterfacesDirectory: false, addresses: { eth0: ["203.0.113.11/24"], eth1: ["198.51.100.11/24"] } },
    /problem lb1: does not have 2001:db8:45:1::1 yet, and does not load \/etc\/network\/interfaces\.d/,
  ],
];

for (const [change, expected] of HOST_FACT_CASES) {
  test(`reports a host with ${JSON.stringify(change)}`, () => {
    assert.match(findings(firstHostWith(change)).join("\n"), expected);
  });
}

test("reports an unreachable backend", () => {
  const look = { ...healthyInspection(1), unreachableBackends: ["198.51.100.40:8000"] };
  assert.deepEqual(findings(look), ["problem lb1: cannot connect to the backend 198.51.100.40:8000"]);
});

test("VRRP dropped in one direction is reported with both addresses, without follow-up findings", () => {
  const second = withLostPackets(2, ({ to, path }) => to.name === "lb2" && path === "external IPv6");
  assert.deepEqual(findings(healthyInspection(1), second), [
    "problem lb1: VRRP does not reach lb2 on the external IPv6 network (2001:db8:45:1::1 to 2001:db8:45:2::1): both would become master",
  ]);
});

test("reports a VIP that the hypervisor does not let a host use", () => {
  const second = withLostPackets(2, ({ source }) => source === "203.0.113.100");
  assert.deepEqual(findings(healthyInspection(1), second), [
    "problem lb1: is not allowed to send from 203.0.113.100 (external IPv4), so the VIP would not work on this host",
  ]);
});

test("accepts a firewall that allows VRRP from the hosts but not from VIPs", () => {
  const second = healthyInspection(2);
  const vips = new Set(TEST_PACKETS.filter((packet) => packet.vip).map(({ tag }) => tag));
  const tagsPassedByFirewall = new Set([...second.vrrpCapture!.tagsPassedByFirewall].filter((word) => !vips.has(word)));
  assert.deepEqual(
    findings(healthyInspection(1), { ...second, vrrpCapture: { ...second.vrrpCapture!, tagsPassedByFirewall } }),
    [],
  );
});

test("reports a VRID that a router outside the cluster uses", () => {
  const look = healthyInspection(1);
  const vrrpCapture = { ...look.vrrpCapture!, adverts: [{ interface: "eth0", source: "203.0.113.77", routerId: 52 }] };
  assert.deepEqual(findings({ ...look, vrrpCapture }), [
    "problem lb1: VRID 52 is in use on eth0 by 203.0.113.77, which is not one of the cluster's hosts",
  ]);
});
