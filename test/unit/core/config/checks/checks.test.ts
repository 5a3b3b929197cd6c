import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { goodStack } from "../fixtures/bad-stacks.ts";
import { problemPathsOf, minimalStack, specOf } from "../fixtures/stacks.ts";

// Covers what test/support/bad-stacks does not: valid input, and errors that must not cause follow-up errors.

describe("VRRP's advert interval", () => {
  const paths = (advertInterval: unknown) => problemPathsOf({ ...minimalStack(), vrrp: { advertInterval } });
  for (const good of [0.1, 0.25, 0.29, 0.99, 1, 2, 10])
    test(`${good} is accepted`, () => assert.deepEqual(paths(good), []));
  for (const bad of [0, 0.05, 0.123, 1.5, 11, -1, "1", Number.NaN]) {
    test(`${JSON.stringify(bad)} is refused`, () => assert.deepEqual(paths(bad), ["vrrp.advertInterval"]));
  }
});

describe("virtual router ids", () => {
  const ids = (vrrp: object) => specOf({ ...minimalStack(), vrrp }).vrrp.routerIds;
  test("count up from the first unless they are set", () => {
    assert.deepEqual(ids({}), { ipv4: 51, ipv6: 52, internal: 53 });
    assert.deepEqual(ids({ firstRouterId: 253 }), { ipv4: 253, ipv6: 254, internal: 255 });
    assert.deepEqual(ids({ firstRouterId: 61, routerIds: { ipv6: 52 } }), { ipv4: 61, ipv6: 52, internal: 63 });
  });
  test("are checked for duplicates even if another ID is invalid", () => {
    const paths = (vrrp: object) => problemPathsOf({ ...minimalStack(), vrrp });
    assert.deepEqual(paths({ firstRouterId: 0 }), ["vrrp.firstRouterId"]);
    assert.deepEqual(paths({ firstRouterId: 254 }), ["vrrp.firstRouterId"]);
    assert.deepEqual(paths({ firstRouterId: 0, routerIds: { ipv4: 9, ipv6: 9 } }), [
      "vrrp.firstRouterId",
      "vrrp.routerIds.ipv6",
    ]);
    assert.deepEqual(paths({ firstRouterId: 61, routerIds: { ipv4: 0, ipv6: 61 } }), ["vrrp.routerIds.ipv4"]);
  });
});

describe("services", () => {
  const paths = (services: unknown, more: Record<string, unknown> = {}) =>
    problemPathsOf({ ...goodStack(), services, ...more });

  test("may share a port on different VIPs", () => {
    assert.deepEqual(paths({ a: { http: 80, vips: ["www"] }, b: { http: 80, vips: ["mail"] } }), []);
  });
  test("clash if both are on all VIPs", () => {
    assert.deepEqual(paths({ a: { http: 80 }, b: { tcp: 80 } }), ["services.b.tcp"]);
  });
  test("with an invalid VIP list are not assumed to listen on all VIPs", () => {
    assert.deepEqual(paths({ a: { http: 80 }, b: { http: 80, vips: 7 } }), ["services.b.vips"]);
  });
  test("may leave a certificate unused, with or without HTTPS", () => {
    assert.deepEqual(paths({ a: { http: 80 } }), []);
    assert.deepEqual(paths({ a: { http: 80, certificate: "www" } }), []);
  });
  test("accept a redirect with both ports, and reject one without HTTP", () => {
    assert.deepEqual(paths({ a: { http: 80, https: 443, certificate: "www", redirect: true } }), []);
    assert.deepEqual(paths({ a: { https: 443, certificate: "www", redirect: true } }), ["services.a.redirect"]);
  });
  test("must name a group if there is more than one", () => {
    const appServers = { app: {}, batch: {} };
    assert.deepEqual(paths({ a: { http: 80 } }, { appServers }), ["services.a.servers"]);
    assert.deepEqual(paths({ a: { http: 80, servers: "batch" } }, { appServers }), []);
  });
  test("must have at least one VIP", () => {
    assert.deepEqual(paths({ a: { http: 80, vips: [] } }), ["services.a.vips"]);
  });
  test("of type TCP cannot use the names of the generated HAProxy frontends", () => {
    assert.deepEqual(paths({ https: { tcp: 5000 } }), ["services.https"]);
    assert.deepEqual(paths({ https: { https: 443, certificate: "www" } }), []);
  });
  test("treat inherited JavaScript property names as undefined references", () => {
    assert.deepEqual(paths({ a: { http: 80, vips: ["constructor"], servers: "toString" } }), [
      "services.a.servers",
      "services.a.vips[0]",
    ]);
  });
});

describe("VIPs", () => {
  const paths = (vips: unknown) => problemPathsOf({ ...goodStack(), vips, services: { web: { http: 80 } } });

  test("a single VIP is primary by default, and cannot be set to non-primary", () => {
    assert.deepEqual(paths({ www: { ipv4: "203.0.113.100" } }), []);
    assert.deepEqual(paths({ www: { ipv4: "203.0.113.100", primary: false } }), ["vips.www.primary"]);
  });
  test("non-primary VIPs may be IPv6-only", () => {
    assert.deepEqual(
      paths({ www: { ipv4: "203.0.113.100", primary: true }, six: { ipv6: "2001:db8:45:67bb::6" } }),
      [],
    );
  });
  test("an invalid `primary` value is not also reported as a missing primary", () => {
    assert.deepEqual(paths({ a: { ipv4: "203.0.113.100", primary: "ja" }, b: { ipv4: "203.0.113.101" } }), [
      "vips.a.primary",
    ]);
  });
  test("an invalid range does not cause VIPs to be reported as out of range", () => {
    const external = { ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" }, vipRanges: ["203.0.113.96/99"] };
    assert.deepEqual(problemPathsOf({ ...minimalStack(), external }), ["external.vipRanges[0]"]);
  });
  test("an empty range list is reported once", () => {
    const external = { ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" }, vipRanges: [] };
    assert.deepEqual(problemPathsOf({ ...minimalStack(), external }), ["external.vipRanges"]);
  });
  test("can't be the internal network's or broadcast address", () => {
    assert.deepEqual(
      problemPathsOf({ ...minimalStack(), internal: { cidr: "198.51.100.0/24", vip: "198.51.100.255" } }),
      ["internal.vip"],
    );
    assert.deepEqual(
      problemPathsOf({ ...minimalStack(), internal: { cidr: "198.51.100.0/24", vip: "198.51.100.0" } }),
      ["internal.vip"],
    );
  });
});

describe("ssh", () => {
  test("with an empty `allowedFrom` is rejected", () => {
    assert.deepEqual(problemPathsOf({ ...minimalStack(), ssh: { allowedFrom: [] } }), ["ssh.allowedFrom"]);
  });
});
