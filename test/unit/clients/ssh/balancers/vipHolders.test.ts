import assert from "node:assert/strict";
import { test } from "node:test";
import { holdsVip } from "../../../../../clients/ssh/balancers/vipHolders.ts";

test("holdsVip does not match part of an address, a different interface or a different prefix length", () => {
  const shown = ["eth0 203.0.113.100/32", "eth0 2001:db8::10/128"];
  const held = ["203.0.113.100", "2001:db8::10", "eth0 203.0.113.100/32"];
  const alike = ["203.0.113.10", "2001:db8::1", "::10", "eth1 203.0.113.100/32", "eth0 203.0.113.100/24"];
  assert.deepEqual(
    [...held, ...alike].filter((vip) => holdsVip(shown, vip)),
    held,
  );
});
