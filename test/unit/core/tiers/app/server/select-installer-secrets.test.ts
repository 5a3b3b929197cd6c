import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, test } from "node:test";
import { renderEnvironmentVariables } from "../../../../../../core/tiers/app/render/environment.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { writeRelease } from "../../../../../support/sampleReleases.ts";

const SCRIPT = join(import.meta.dirname, "../../../../../../core/tiers/app/server/select-installer-secrets.pl");

const folder = temporaryFolder();
after(() => folder.remove());

test("a package manager gets its own variables, proxies, and the variables that its settings refer to", () => {
  const needed = [
    "PIP_INDEX_URL",
    "COMPOSER_AUTH",
    "BUNDLE_GEMS__EXAMPLE__COM",
    "https_proxy",
    "NPM",
    "WHEELS",
    "GEMS",
  ];
  const others = ["API_KEY", "MAIL_PROXY", "PIPELINE_KEY"];
  const render = (names: string[]): string =>
    renderEnvironmentVariables(names.map((name) => [name, 'a"\nPIP_INNER="b"\n\\']));
  const cwd = join(folder.path, "release");
  writeRelease(cwd, {
    secrets: render([...others, ...needed]),
    ".npmrc": "_authToken=${NPM}\n# ${API_KEY}",
    "deps/production.txt": "--index-url https://${WHEELS}@pypi.example.com",
    Gemfile: "source \"https://#{ENV.fetch('GEMS')}@gems.example.com\"",
    "README.txt": "${API_KEY}",
  });
  const select = (secrets: string): string =>
    execFileSync(SCRIPT, [secrets, "deps/production.txt"], { cwd, encoding: "utf8" });
  assert.equal(select("secrets"), render(needed));
  assert.equal(select("missing"), "");
});
