import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { checkSshAgent } from "../../../../program/checks/sshAgent.ts";
import { readRunOptions } from "../../../../program/options.ts";
import { temporaryFolder } from "../../../support/folder.ts";

test("SSH_AUTH_SOCK is a problem only if its agent is gone and the command plugin is the official one", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const SSH_AUTH_SOCK = join(folder.path, "agent");
  const count = async (env: NodeJS.ProcessEnv): Promise<number> =>
    (await checkSshAgent(readRunOptions(env).sshAgentSocket)).length;
  const agent = createServer().listen(SSH_AUTH_SOCK).unref();
  await once(agent, "listening");
  assert.equal(await count({ SSH_AUTH_SOCK }), 0);
  await once(agent.close(), "close");
  assert.equal(await count({ SSH_AUTH_SOCK }), 1);
  assert.equal(await count({ SSH_AUTH_SOCK, HA_CLUSTER_OWN_COMMAND_PLUGIN: "1" }), 0);
  assert.equal(await count({ SSH_AUTH_SOCK: "" }), 0);
});
