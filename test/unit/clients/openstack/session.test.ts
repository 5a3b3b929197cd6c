import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { CloudSession, httpStatusOf, resolveCloudAccess } from "../../../../clients/openstack/session.ts";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../../support/folder.ts";

test("an expired token is renewed once, and other HTTP errors are reported unchanged", async (t) => {
  let [issued, good, refusal] = [0, 1, 401];
  const server = createServer(({ url: path, headers }, response) => {
    const catalog = [{ type: "compute", endpoints: [{ interface: "public", url }] }];
    if (path === "/v3/auth/tokens")
      response.writeHead(201, { "X-Subject-Token": ++issued }).end(JSON.stringify({ token: { catalog } }));
    else response.writeHead(Number(headers["x-auth-token"]) >= good ? 200 : refusal).end('{"message": "its words"}');
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const session = await CloudSession.open({ auth: { auth_url: url }, interface: "public" });
  const ask = () => session.read("compute", "servers");
  good = 2;
  await ask().then(ask);
  assert.equal(issued, 2);
  good = Infinity;
  await assert.rejects(ask(), /failed with HTTP 401: its words/);
  refusal = 403;
  assert.equal(await ask().catch(httpStatusOf), 403);
  assert.equal(issued, 3);
});

test("the region comes from the stack file, then the environment, then clouds.yaml, as in the provider", () => {
  const folder = temporaryFolder();
  try {
    const file = join(folder.path, "clouds.yaml");
    writeFileSync(file, "clouds: { acme: { region_name: yaml, auth: { auth_url: 'http://127.0.0.1/' } } }\n");
    const from = { OS_CLIENT_CONFIG_FILE: file };
    const region = (provider: object, environment = {}): string | undefined =>
      resolveCloudAccess({ cloud: "acme", ...provider }, { ...from, ...environment }).region;
    assert.equal(region({}), "yaml");
    assert.equal(region({}, { OS_REGION_NAME: "environment" }), "environment");
    assert.equal(region({ region: "stack" }, { OS_REGION_NAME: "environment" }), "stack");
    assert.equal(
      resolveCloudAccess({}, { OS_AUTH_URL: "http://127.0.0.1/", OS_REGION_NAME: "environment" }).region,
      "environment",
    );
  } finally {
    folder.remove();
  }
});
