import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import type { DeployedMachine } from "../../../../../clients/pulumi/deployed.ts";
import { checkVipPorts } from "../../../../../commands/verify/checks/endpoints.ts";
import { probeVipPorts } from "../../../../../commands/verify/gather/vipPorts.ts";
import { getVerifyExitCode } from "../../../../../commands/verify/report.ts";

for (const [ipv4, ipv6, severities] of [
  ["open", "open", []],
  ["internal", "internal", []],
  ["open", "internal", ["drift"]],
  ["unreachable", "open", ["warning"]],
  ["unreachable", "unreachable", ["drift", "drift"]],
] as const)
  test(`a VIP port that is ${ipv4} on IPv4 and ${ipv6} on IPv6`, () => {
    const findings = checkVipPorts([
      { address: "203.0.113.100", port: 80, result: ipv4 },
      { address: "2001:db8::100", port: 80, result: ipv6 },
    ]);
    assert.deepEqual(
      findings.map(({ severity }) => severity),
      severities,
    );
  });

test("without a public IPv6 source address, an IPv6 port is not checked and verify succeeds", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const files = [
    { path: "/etc/ha-cluster/own-config", text: "" },
    { path: "/etc/ha-cluster/vips", text: "lo 127.0.0.1/32\nlo ::1/128\n" },
    { path: "/etc/haproxy/haproxy.cfg", text: `listen a\nbind :::${(server.address() as AddressInfo).port} v4v6` },
  ];
  const probes = await probeVipPorts({ run: () => assert.fail("needs no SSH") }, [{ files } as DeployedMachine]);
  assert.deepEqual(
    probes.map(({ result }) => result),
    ["open", "no-ipv6"],
  );
  assert.match(checkVipPorts(probes)[0]!.found, /^not checked/);
  assert.equal(getVerifyExitCode(checkVipPorts(probes)), 0);
});
