import assert from "node:assert/strict";
import { test } from "node:test";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  listNetworkExpansionSubnets,
  networkSize,
  nthIp,
  nthSubnet,
  networksOverlap,
  parseIp,
  parseNetwork,
  type IpFamily,
  type Ip,
  type Network,
} from "../../../../core/config/ip.ts";
import { fc } from "../../../support/randomCases.ts";

const WIDTH: Record<IpFamily, number> = { ipv4: 32, ipv6: 128 };
const family = fc.constantFrom<IpFamily>("ipv4", "ipv6");
const ip: fc.Arbitrary<Ip> = family.chain((family) =>
  fc.bigInt({ min: 0n, max: (1n << BigInt(WIDTH[family])) - 1n }).map((value) => ({ family, value })),
);
const network: fc.Arbitrary<Network> = ip.chain(({ family, value }) =>
  fc.integer({ min: 0, max: WIDTH[family] }).map((prefixLength) => {
    const hostBits = BigInt(WIDTH[family] - prefixLength);
    return { family, prefixLength, first: (value >> hostBits) << hostBits };
  }),
);
const last = (net: Network): Ip => nthIp(net, networkSize(net) - 1n);

test("formatting and parsing an address returns the same address", async () => {
  await fc.assert(fc.property(ip, (ip) => assert.deepEqual(parseIp(formatIp(ip)), ip)));
});

test("formatting and parsing a network returns the same network", async () => {
  await fc.assert(fc.property(network, (net) => assert.deepEqual(parseNetwork(formatNetwork(net)), net)));
});

test("every spelling of an IPv6 address is read as the same one", async () => {
  const groups = fc.array(fc.integer({ min: 0, max: 0xffff }), { minLength: 8, maxLength: 8 });
  await fc.assert(
    fc.property(groups, (groups) => {
      const long = groups.map((group) => group.toString(16).padStart(4, "0").toUpperCase()).join(":");
      const short = groups.map((group) => group.toString(16)).join(":");
      const value = groups.reduce((sum, group) => (sum << 16n) + BigInt(group), 0n);
      assert.deepEqual(parseIp(long), { family: "ipv6", value });
      assert.deepEqual(parseIp(short), { family: "ipv6", value });
    }),
  );
});

test("a network contains its first and last address, but not the adjacent addresses", async () => {
  await fc.assert(
    fc.property(network, (net) => {
      assert.ok(networkContainsIp(net, nthIp(net, 0n)) && networkContainsIp(net, last(net)));
      assert.ok(!networkContainsIp(net, nthIp(net, -1n)) && !networkContainsIp(net, nthIp(net, networkSize(net))));
    }),
  );
});

test("a network of one family contains nothing of the other", async () => {
  await fc.assert(
    fc.property(network, ip, (net, ip) => assert.ok(net.family === ip.family || !networkContainsIp(net, ip))),
  );
});

test("two networks overlap if and only if one contains the other", async () => {
  await fc.assert(
    fc.property(network, network, (a, b) => {
      assert.equal(networksOverlap(a, b), containsNetwork(a, b) || containsNetwork(b, a));
      assert.equal(networksOverlap(a, b), networksOverlap(b, a));
    }),
  );
});

test("a subnet is inside its network, and does not overlap the next subnet", async () => {
  await fc.assert(
    fc.property(network, fc.nat({ max: 16 }), fc.nat({ max: 1000 }), (net, longer, index) => {
      const length = Math.min(net.prefixLength + longer, WIDTH[net.family]);
      const count = 1 << (length - net.prefixLength);
      const subnet = nthSubnet(net, length, BigInt(index % count));
      assert.ok(containsNetwork(net, subnet));
      assert.ok(!networksOverlap(subnet, nthSubnet(net, length, BigInt(index % count) + 1n)));
    }),
  );
});

test("a network's expansion subnets cover each enclosing network completely, without overlaps", async () => {
  await fc.assert(
    fc.property(network, fc.nat({ max: 12 }), (net, shorter) => {
      const length = Math.max(0, net.prefixLength - shorter);
      const whole = { ...net, prefixLength: length, first: (net.first >> width(net, length)) << width(net, length) };
      const parts = [];
      for (const each of listNetworkExpansionSubnets(net)) {
        if (!containsNetwork(whole, each)) break;
        parts.push(each);
      }
      assert.equal(parts.length, net.prefixLength - length + 1);
      assert.equal(
        parts.reduce((sum, each) => sum + networkSize(each), 0n),
        networkSize(whole),
      );
      for (const [index, each] of parts.entries()) {
        assert.ok(parts.slice(0, index).every((other) => !networksOverlap(other, each)));
        assert.ok(
          parseNetwork(formatNetwork(each))!.first === each.first,
          "the subnet must start at its network address",
        );
      }
    }),
  );
});

function width({ family }: Network, length: number): bigint {
  return BigInt(WIDTH[family] - length);
}

test("parseNetwork clears host bits, and treats a bare address as a single-address network", () => {
  assert.deepEqual(parseNetwork("203.0.113.77/24"), parseNetwork("203.0.113.0/24"));
  assert.equal(formatNetwork(parseNetwork("203.0.113.77")!), "203.0.113.77/32");
});

for (const text of [
  "",
  " ",
  "203.0.113",
  "203.0.113.256",
  "203.0.113.010",
  "0xcb.0.113.1",
  "203.0.113.1/24",
  "fe80::1%eth0",
  "1::2::3",
  "[::1]",
  "::g",
  "²",
]) {
  test(`${JSON.stringify(text)} is not a valid address`, () => assert.equal(parseIp(text), undefined));
}

for (const text of ["203.0.113.0/33", "203.0.113.0/", "203.0.113.0/-1", "203.0.113.0/24/24", "/24", "::/129", "::/x"]) {
  test(`${JSON.stringify(text)} is not a valid network`, () => assert.equal(parseNetwork(text), undefined));
}
