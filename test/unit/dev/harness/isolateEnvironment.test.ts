import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { exec, execOrThrow } from "../../../../clients/process/exec.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../support/folder.ts";

test("a unit test sends no request to the cloud that the shell's OS_CLOUD names", async (t) => {
  const requests: string[] = [];
  const operatorCloud = createServer((request, response) => {
    requests.push(request.url!);
    response.writeHead(401).end();
  });
  await new Promise<void>((resolve) => operatorCloud.listen(0, "127.0.0.1", resolve));
  const folder = temporaryFolder();
  t.after(() => {
    operatorCloud.close();
    folder.remove();
  });
  const cloudsYaml = join(folder.path, "clouds.yaml");
  const auth = {
    auth_url: `http://127.0.0.1:${(operatorCloud.address() as AddressInfo).port}/v3`,
    ...{ username: "operator", password: "secret", project_name: "production" },
  };
  writeFileSync(cloudsYaml, JSON.stringify({ clouds: { production: { auth } } }));

  const file = join(ROOT, "test/unit/commands/recover/run.test.ts");
  const env = {
    ...process.env,
    NODE_TEST_CONTEXT: undefined,
    OS_CLOUD: "production",
    OS_CLIENT_CONFIG_FILE: cloudsYaml,
  };
  const { code, stdout } = await exec(process.execPath, [file], { cwd: ROOT, env });
  assert.deepEqual(requests, []);
  assert.equal(code, 0, stdout);
});

const inherited = {
  PATH: process.env.PATH,
  OS_CLOUD: "production",
  PULUMI_BACKEND_URL: "file:///production",
  KEPT: "1",
};
const inheritedNames = (names: string[]): string[] => names.filter((name) => /^(OS_|PULUMI_|KEPT)/.test(name));

test("the set-up script of the tests, demo and benchmarks removes OS_* and PULUMI_*", async () => {
  const names = await execOrThrow("bash", ["-c", ". dev/setup.sh; compgen -e"], { cwd: ROOT, env: inherited });
  assert.deepEqual(inheritedNames(names.split("\n")), ["KEPT"]);
});

test("test files that are run directly remove OS_* and PULUMI_*", async () => {
  const args = ["--print", 'require("./test/support/folder.ts"); Object.keys(process.env).join()'];
  const names = await execOrThrow(process.execPath, args, { cwd: ROOT, env: inherited });
  assert.deepEqual(inheritedNames(names.trim().split(",")), ["KEPT"]);
});
