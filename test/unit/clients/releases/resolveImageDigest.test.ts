import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { exec } from "../../../../clients/process/exec.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

test("a tag is resolved with a token, as at Docker Hub and GitHub", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const pem = join(folder.path, "tls.pem");
  const request =
    "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=a -addext subjectAltName=IP:127.0.0.1";
  execFileSync("openssl", [...request.split(" "), "-keyout", `${pem}.key`, "-out", pem], { stdio: "ignore" });
  const server = createServer(
    { key: readFileSync(`${pem}.key`), cert: readFileSync(pem) },
    ({ url, headers }, response) => {
      if (url === "/token?service=tests&scope=repository%3Aacme%2Fshop%3Apull")
        response.writeHead(headers.authorization === `Basic ${btoa("ann:right")}` ? 200 : 401).end('{"token":"t"}');
      else if (headers.authorization !== "Bearer t")
        response
          .writeHead(401, { "www-authenticate": `Bearer realm="https://${headers.host!}/token",service="tests"` })
          .end();
      else
        response
          .writeHead(url === "/v2/acme/shop/manifests/1.2" ? 200 : 404, { "docker-content-digest": DIGEST })
          .end();
    },
  ).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  // Node.js reads its CA certificates only when it starts.
  const script = `const { resolveImageDigest } = require(${JSON.stringify(join(import.meta.dirname, "../../../../clients/releases/resolveImageDigest.ts"))});
    const resolve = (tag, password) => resolveImageDigest({ host: "${host}", repository: "acme/shop", tag }, password && { user: "ann", password }).catch((error) => error.message);
    Promise.all([resolve("1.2", "right"), resolve("9", "right"), resolve("1.2", "wrong"), resolve("1.2")]).then((all) => console.log(all.join("\\n")));`;
  const { stdout, stderr } = await exec(process.execPath, ["-e", script], {
    env: { NODE_EXTRA_CA_CERTS: pem },
  });
  assert.equal(stderr, "");
  assert.deepEqual(stdout.trim().split("\n"), [
    DIGEST,
    `${host} has no image acme/shop with the tag 9`,
    `${host} refuses access to acme/shop as ann`,
    `${host} refuses access to acme/shop without a login`,
  ]);
});
