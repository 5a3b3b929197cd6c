import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, mock, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { CloudHttpError, type CloudSession } from "../../../../clients/openstack/session.ts";
import type { Deployed } from "../../../../core/state/deployed.ts";
import { checkRunHistory, isInstallOutdated } from "../../../../program/checks/runHistory.ts";
import { temporaryFolder } from "../../../support/folder.ts";

let warnings = "";
beforeEach(() => {
  warnings = "";
  mock.method(pulumi.log, "warn", (message: string) =>
    Promise.resolve(void (warnings += message.replace(/\s+/g, " "))),
  );
});
afterEach(() => mock.restoreAll());

/** Checks and records a deployment on a cloud where the matching requests fail. Returns the record for the state. */
async function deploy(failing = /^$/, status = 503, commit?: string) {
  const respond = <T>(request: string, result: T) =>
    failing.test(request) ? Promise.reject(new CloudHttpError(status, `HTTP ${status}`)) : Promise.resolve(result);
  const call = (_: string, path: string, method: string) =>
    respond(`${method} ${path}`, Response.json({ server: { id: path.split("/")[1] } }));
  const deployed = {
    rollout: { number: 1, note: "previous", by: { who: "ann@admin1", at: "2026-01-01T00:00:00Z", commit } },
    servers: ["a", "b"].map((machine) => ({ role: "load-balancer", machine })),
  } as unknown as Deployed;
  const check = await checkRunHistory(deployed, "acme", undefined, () =>
    respond("login", { call } as unknown as CloudSession),
  );
  assert.deepEqual(check.problems, []);
  return check.recordRunInCloud();
}

test("a deleted server causes no warning", async () => {
  assert.match((await deploy(/servers\/a/, 404))!, /up 2/);
  assert.equal(warnings, "");
});

test("warns if the login fails", async () => {
  assert.equal(await deploy(/login/, 401), "previous");
  assert.match(warnings, /overwrite protection.*login failed: HTTP 401/);
});

test("warns if a record cannot be read, and still updates the other servers", async () => {
  assert.match((await deploy(/GET servers\/a/))!, /up 2/);
  assert.match(warnings, /1 of 2 servers cannot be read: HTTP 503/);
});

test("warns if no record can be written", async () => {
  assert.equal(await deploy(/PUT/, 403), "previous");
  assert.match(warnings, /cannot record this deployment.*HTTP 403/);
});

test("warns outside a git repository and in a shallow clone, but not in a full clone", async (t) => {
  const [folder, original] = [temporaryFolder(), process.cwd()];
  t.after(() => process.chdir(original));
  t.after(folder.remove);
  process.chdir(folder.path);
  const script = `git init -q full && cd full
    for n in 1 2; do git -c user.name=Ann -c user.email=ann@example.org commit -q --allow-empty -m $n; done
    git clone -q --depth 1 "file://$PWD" ../shallow && git rev-parse HEAD~`;
  const commit = execFileSync("sh", ["-ec", script], { encoding: "utf8" }).trim();
  for (const [path, expected] of [
    [".", /`git log` fails/],
    ["shallow", /git fetch --unshallow/],
    ["../full", /^$/],
  ] as const) {
    warnings = "";
    process.chdir(path);
    await deploy(undefined, undefined, commit);
    assert.match(warnings, expected);
  }
});

test("the installed build of ha-cluster is compared with package-lock.json by commit or checksum", (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  assert.equal(isInstallOutdated(folder.path), false);
  mkdirSync(join(folder.path, "node_modules"));
  const compare = (wanted: object, installed: object): boolean => {
    for (const [name, entry] of Object.entries({ "package-lock": wanted, "node_modules/.package-lock": installed }))
      writeFileSync(
        join(folder.path, `${name}.json`),
        JSON.stringify({ packages: { "node_modules/ha-cluster": entry } }),
      );
    return isInstallOutdated(folder.path);
  };
  const tarball = (integrity: string): object => ({ resolved: "file:ha-cluster-0.2.0.tgz", integrity });
  const commit = (scheme: string, id: string): object => ({ resolved: `git+${scheme}://example.com/a.git#${id}` });
  assert.equal(compare(tarball("sha512-a"), tarball("sha512-a")), false);
  assert.equal(compare(tarball("sha512-a"), tarball("sha512-b")), true);
  assert.equal(compare(commit("ssh", "1a"), commit("https", "1a")), false);
  assert.equal(compare(commit("ssh", "1a"), commit("ssh", "2b")), true);
});
