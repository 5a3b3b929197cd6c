import assert from "node:assert/strict";
import { test } from "node:test";
import { checkAppHost } from "../../../../commands/preflight/applications.ts";
import type { ExpectedAppHost } from "../../../../program/hosts/expected.ts";
import { parseHostFacts } from "../../../../program/hosts/facts.ts";

const HOST: ExpectedAppHost = { name: "web1", internal: "198.51.100.31", ports: [8080, 9201], release: "debian-12" };

const FRESH_HOST_FACTS = `release debian-12
clock 1000.5
free / 5000
address ens3 198.51.100.31/24
listener 0.0.0.0:22 sshd
listener 127.0.0.1:8080 other
`;

const listFindings = (text: string, host = HOST): string[] =>
  checkAppHost({ host, facts: parseHostFacts(text, 1_000_000, 1_001_000) }).map(({ what }) => what);

test("a fresh host may have its own network configuration, and other services", () => {
  assert.deepEqual(listFindings(FRESH_HOST_FACTS), []);
});

test("reports everything that the first deployment would refuse", () => {
  assert.deepEqual(
    listFindings(`${FRESH_HOST_FACTS.replace("debian-12", "debian-11").replace("5000", "100").replace(".31/24", ".32/24")}missing sftp
missing python3
listener *:8080 nginx
listener 198.51.100.31:9201 exporter
taken /srv/app
`),
    [
      "runs debian-11, but the stack file specifies debian-12",
      "sshd does not offer sftp, which is needed to copy the scripts",
      "python3 is missing",
      "only 100 MiB are free on /",
      "does not have the address 198.51.100.31",
      "already has /srv/app, which the deployment would create",
      "nginx listens on *:8080, which the application or its helper services need",
      "exporter listens on 198.51.100.31:9201, which the application or its helper services need",
    ],
  );
});

test("an existing cache folder conflicts only with the runtime that writes there", () => {
  const text = `${FRESH_HOST_FACTS}cache /var/cache/app\ncache /var/cache/apt\n`;
  assert.deepEqual(listFindings(text), []);
  assert.deepEqual(listFindings(text, { ...HOST, folder: "/var/cache/app" }), [
    "already has /var/cache/app, which the deployment would create",
  ]);
});

test("an adopted host's files and listeners are not conflicts", () => {
  assert.deepEqual(
    listFindings(`${FRESH_HOST_FACTS}adopted yes\ntaken /srv/app\nlistener 198.51.100.31:8080 gunicorn\n`),
    [],
  );
});

test("suggests NOPASSWD for a host on which sudo requires a password", () => {
  const [finding] = checkAppHost({ host: HOST, unreachable: "sudo: a password is required" });
  assert.match(finding!.hint, /NOPASSWD/);
});
