import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { readHostAddress, readNetwork, readNetworkOrAddress } from "../../../../core/config/addresses.ts";
import { formatIp, formatNetwork, type Ip, type Network } from "../../../../core/config/ip.ts";
import type { Problem } from "../../../../core/config/problems.ts";

/** Runs a reader to completion, and returns its result and the problems that it yielded. */
function runReader<T>(reader: Generator<Problem, T>): { value: T; problems: Problem[] } {
  const problems: Problem[] = [];
  let step = reader.next();
  while (!step.done) {
    problems.push(step.value);
    step = reader.next();
  }
  return { value: step.value, problems };
}

function assertRejected(reader: Generator<Problem, Ip | Network | undefined>, cause: string, hint: string): void {
  const { value, problems } = runReader(reader);
  assert.equal(value, undefined);
  assert.equal(problems.length, 1, JSON.stringify(problems));
  assert.ok(problems[0]!.cause.includes(cause), `cause: ${problems[0]!.cause}`);
  assert.ok(problems[0]!.hint.includes(hint), `hint: ${problems[0]!.hint}`);
}

describe("readHostAddress", () => {
  test("accepts an address in non-canonical form", () => {
    const { value, problems } = runReader(readHostAddress("x", "2001:0DB8::0:1", "ipv6"));
    assert.deepEqual(problems, []);
    assert.equal(formatIp(value!), "2001:db8::1");
  });
  test("leaves a missing address to schema validation", () => {
    assert.deepEqual(runReader(readHostAddress("x", undefined, "ipv4")), { value: undefined, problems: [] });
  });
  test("rejects an address with a prefix length", () =>
    assertRejected(
      readHostAddress("x", "203.0.113.100/24", "ipv4"),
      "has a prefix length",
      "remove the prefix length: 203.0.113.100",
    ));
  test("rejects an address with surrounding spaces", () =>
    assertRejected(
      readHostAddress("x", " 203.0.113.1", "ipv4"),
      "has spaces around it",
      "remove the spaces: 203.0.113.1",
    ));
  test("rejects an address in brackets", () =>
    assertRejected(readHostAddress("x", "[2001:db8::1]", "ipv6"), "has brackets or a port", "2001:db8::1"));
  test("rejects an address with brackets and a port", () =>
    assertRejected(readHostAddress("x", "[2001:db8::1]:80", "ipv6"), "has brackets or a port", "2001:db8::1"));
  test("rejects an address with a port", () =>
    assertRejected(readHostAddress("x", "203.0.113.1:80", "ipv4"), "has brackets or a port", "203.0.113.1"));
  test("rejects an address with leading zeros", () =>
    assertRejected(
      readHostAddress("x", "203.0.113.010", "ipv4"),
      "has leading zeros",
      "remove the leading zeros: 203.0.113.10",
    ));
  test("rejects an address with a zone ID", () =>
    assertRejected(readHostAddress("x", "fe80::1%eth0", "ipv6"), 'zone ID ("%eth0")', "without %"));
  test("rejects an IPv4-mapped address", () =>
    assertRejected(readHostAddress("x", "::ffff:203.0.113.9", "ipv6"), "IPv4-mapped", "203.0.113.9"));
  test("rejects an IPv4-mapped address in hexadecimal", () =>
    assertRejected(readHostAddress("x", "::ffff:cb00:7109", "ipv6"), "IPv4-mapped", "203.0.113.9"));
  test("rejects an IPv4-mapped address where IPv4 is expected", () =>
    assertRejected(readHostAddress("x", "::ffff:203.0.113.9", "ipv4"), "IPv4-mapped", "203.0.113.9"));
  test("rejects an address of the wrong IP family", () =>
    assertRejected(readHostAddress("x", "2001:db8::1", "ipv4"), "is IPv6; expected an IPv4 address", "203.0.113.100"));
  test("rejects a host name", () =>
    assertRejected(readHostAddress("x", "gw.example", "ipv4"), "is not a valid IPv4 address", "203.0.113.100"));
  for (const text of ["0.0.0.0", "127.8.8.8", "169.254.0.1", "239.1.1.1", "255.255.255.255"]) {
    test(`${text} cannot be assigned to a host`, () =>
      assertRejected(readHostAddress("x", text, "ipv4"), text, "routable unicast IPv4 address"));
  }
  for (const text of ["::", "::1", "fe80::1", "febf::1", "ff02::1"]) {
    test(`${text} cannot be assigned to a host`, () =>
      assertRejected(readHostAddress("x", text, "ipv6"), text, "routable unicast IPv6 address"));
  }
});

describe("readNetwork", () => {
  test("accepts and normalizes a valid network", () => {
    assert.equal(formatNetwork(runReader(readNetwork("x", "2001:DB8:0045::/48", "ipv6")).value!), "2001:db8:45::/48");
  });
  test("rejects a network without a prefix length", () =>
    assertRejected(
      readNetwork("x", "203.0.113.0", "ipv4"),
      "is a single address; expected a network",
      "add a prefix length",
    ));
  test("rejects a network with host bits set", () =>
    assertRejected(
      readNetwork("x", "203.0.113.9/24", "ipv4"),
      "an address inside 203.0.113.0/24",
      "use 203.0.113.0/24",
    ));
  test("rejects a prefix length that is too large", () =>
    assertRejected(readNetwork("x", "203.0.113.0/33", "ipv4"), "invalid prefix length", "0 to 32"));
  test("rejects a network with two prefix lengths", () =>
    assertRejected(readNetwork("x", "2001:db8::/32/48", "ipv6"), "invalid prefix length", "0 to 128"));
  test("rejects a network of the wrong IP family", () =>
    assertRejected(
      readNetwork("x", "203.0.113.0/24", "ipv6"),
      "is IPv4; expected an IPv6 network",
      "2001:db8:45::/48",
    ));
  test("rejects a network with a zone ID", () =>
    assertRejected(readNetwork("x", "fe80::%eth0/64", "ipv6"), "zone ID", "without %"));
});

describe("readNetworkOrAddress", () => {
  for (const [written, read] of [
    ["0.0.0.0/0", "0.0.0.0/0"],
    ["::/0", "::/0"],
    ["203.0.113.7", "203.0.113.7/32"],
    ["2001:db8::7", "2001:db8::7/128"],
  ] as const) {
    test(`parses ${written} as ${read}`, () => {
      const { value, problems } = runReader(readNetworkOrAddress("x", written));
      assert.deepEqual(problems, []);
      assert.equal(formatNetwork(value!), read);
    });
  }
  test("rejects an IPv4-mapped range", () =>
    assertRejected(readNetworkOrAddress("x", "::ffff:203.0.113.0/120"), "IPv4-mapped", "203.0.113.0"));
});
