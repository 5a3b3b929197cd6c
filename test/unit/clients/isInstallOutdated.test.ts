import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isInstallOutdated } from "../../../clients/isInstallOutdated.ts";
import { temporaryFolder } from "../../support/folder.ts";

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
