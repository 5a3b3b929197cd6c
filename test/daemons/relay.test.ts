import assert from "node:assert/strict";
import { test } from "node:test";
import { execOrThrow } from "../../clients/process/exec.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderConnectionRelayFiles } from "../../core/tiers/balancer/render/relay.ts";
import { forgeTcpSyn, sendFramesCommand } from "../machines/harness/forged-packets.ts";
import { dualStack, specOf } from "../support/specs.ts";

const relay = createPlan(specOf(dualStack())).loadBalancers[0]!.relay;
const rules = renderConnectionRelayFiles(relay).find(({ path }) => path.endsWith("relay.nft"))!.text;

for (const family of ["ipv4", "ipv6"] as const)
  test(`${family}: a peer's reply to this server's own connection is delivered once, and does not loop`, async () => {
    const { address, port } = relay.services[family][0]!;
    const reply = forgeTcpSyn(50_000, { to: relay.self.mac, source: address, destination: address, hops: 255 }, port);
    const counter = `table inet test { chain out { type filter hook postrouting priority 0; oif lo tcp dport 50000 counter; }; }`;
    const script = `mount -t sysfs sysfs /sys
      ip link add ha-relay address ${relay.self.mac} type veth peer name peer
      for device in lo ha-relay peer; do ip link set $device up; done
      ip address add ${address} dev lo
      nft -f -
      "$@"
      nft list table inet test`;
    const command = ["--net", "--mount", "sh", "-ec", script, "sh", ...sendFramesCommand([reply], 1, "peer")];
    assert.match(await execOrThrow("unshare", command, { input: `${rules}\n${counter}\n` }), /counter packets 8 /);
  });
