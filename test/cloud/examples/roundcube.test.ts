import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { YAMLSeq } from "yaml";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { lab, runCliOrFail, STACK_NAME, VIPS } from "../harness/support.ts";
import { Browser } from "./browser.ts";
import { findImage } from "../../machines/harness/image.ts";
import { buildAptArchive, EXAMPLES_RELEASE } from "./downloads.ts";
import { exampleStackFile, openExampleStack } from "./exampleStack.ts";
import { startPackageMirror } from "./packageMirror.ts";
import { buildRoundcube } from "./roundcube.ts";

const folder = temporaryFolder();
const release = join(folder.path, "roundcube");
const caFile = join(folder.path, "ca.pem");
const browser = new Browser(lab, { vip: VIPS.www.ipv4, caFile, cookieFile: join(folder.path, "cookies") });
const BROKEN_FILE = "program/include/rcmail_output_html.php";
let mirror: { close: () => void } | undefined;
let stack: Stack;

async function setBuild(command: string): Promise<void> {
  const options = ["--stack", STACK_NAME, "--config-file", stack.options.configFile!, "--plaintext", "--path"];
  await stack.runOrThrow(["config", "set", ...options, "ha-cluster:appServers.roundcube.build", command]);
}

before(async () => {
  writeFileSync(caFile, CERTIFICATE);
  cpSync(await buildRoundcube(), release, { recursive: true, verbatimSymlinks: true });
  const file = exampleStackFile("roundcube");
  await removeLeftovers();
  const packages = (file.get("appServers.roundcube.packages") as YAMLSeq).toJSON() as string[];
  mirror = await startPackageMirror(await buildAptArchive(packages, findImage(EXAMPLES_RELEASE)));
  stack = await openExampleStack(file, folder.path);
});
after(async () => {
  mirror?.close();
  await removeLeftovers().finally(() => folder.remove());
});

test("`logs` and `exec` work after a failed first deployment", async () => {
  await setBuild("rm migrate.php");
  await assert.rejects(stack.up(), /the migration failed/);
  assert.match(await runCliOrFail("logs", stack, "--group", "roundcube"), /migrate: Could not open input file/);
  const connect = ["php", "-r", 'echo parse_url(getenv("DATABASE_URL"))["scheme"], " ", getenv("MAIL_HOST");'];
  assert.match(await runCliOrFail("exec", stack, "--group", "roundcube", "--", ...connect), /mysql mail\.example/);
});

test("changing only `build` completes the deployment, and leaves the finished servers alone", async () => {
  await setBuild("php -l migrate.php");
  assert.doesNotMatch(await stack.up(), /(db|lb)-dc1-(scripts|secrets|config) updat/);
  assert.match(await browser.page("/"), /rcmloginuser/);
});

test("a syntax error is rolled back on the first server, and the next run pushes only to application servers", async () => {
  writeFileSync(join(release, BROKEN_FILE), "<?php (;");
  await assert.rejects(stack.up(), /200 before, now 500/);
  for (let request = 0; request < 4; request++) assert.match(await browser.page("/"), /rcmloginuser/);
  assert.match((await stack.preview()).stdout, /pushed to roundcube-dc1-1, roundcube-dc2-1 again/);
});
