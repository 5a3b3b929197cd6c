import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { parseSshTimeout } from "../../../../clients/ssh/fleet";
import { probeUrl } from "../../../../operations/verify/gather/endpoints";
import { bootTimeoutSeconds } from "../../../../components/machines/replaceFirstHostKey";

test("HA_CLUSTER_SSH_TIMEOUT defaults to 5 s and accepts only whole seconds", () => {
  assert.deepEqual([undefined, "", "30"].map(parseSshTimeout), [5, 5, 30]);
  for (const text of ["0", "-1", "1.5", "30s", "5\nProxyCommand x"])
    assert.throws(() => parseSshTimeout(text), /HA_CLUSTER_SSH_TIMEOUT/);
});

test("HA_CLUSTER_SSH_TIMEOUT also limits the URL checks of `verify`", async (t) => {
  const server = createServer((_, response) => setTimeout(() => response.end(), 1500)).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  process.env.HA_CLUSTER_SSH_TIMEOUT = "1";
  assert.deepEqual(await probeUrl(url), { url, error: "ETIMEDOUT" });
  process.env.HA_CLUSTER_SSH_TIMEOUT = "60";
  assert.deepEqual(await probeUrl(url), { url, status: 200 });
});

test("HA_CLUSTER_SSH_TIMEOUT can extend the wait for a booting server, but not shorten it", () => {
  process.env.HA_CLUSTER_SSH_TIMEOUT = "1";
  assert.equal(bootTimeoutSeconds(), 270);
  process.env.HA_CLUSTER_SSH_TIMEOUT = "60";
  assert.equal(bootTimeoutSeconds(), 600);
});
