import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, describe } from "node:test";
import { exec } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { buildPulumiEnvironment } from "../../../clients/pulumi/stack.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { installPackage, findGitUrl } from "../../daemons/pulumi/install.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, lab, stackFile } from "../harness/support.ts";

/** The runbook's code blocks, for the stack `test` instead of `acme`. */
const RUNBOOK = [
  ...readFileSync(join(ROOT, "docs", "recover.md"), "utf8")
    .split("## Rebuild a lost cluster\n")[1]!
    .matchAll(/^```\n([^]*?)^```/gm),
].map(([, block]) => block!.replaceAll("acme", "test"));

describe("the runbook in docs/recover.md, after the loss of every server, the project folder and the state", () => {
  const folder = temporaryFolder();
  const project = join(folder.path, "project");
  const gitUrl = join(folder.path, "project.git");
  const tokens = Array.from({ length: 12 }, (_, index) => `row-${index}`);
  let env: NodeJS.ProcessEnv;

  /** Runs commands as an operator who answers every question with yes. */
  async function runShell(script: string, cwd: string, extraEnv: NodeJS.ProcessEnv = {}): Promise<string> {
    const { code, stdout, stderr } = await exec("bash", ["-exc", script], {
      cwd,
      env: { ...env, PULUMI_SKIP_CONFIRMATIONS: "true", ...extraEnv },
      input: "y\n".repeat(100_000),
      timeout: 1_800_000,
      echo: (text) => process.stderr.write(text),
    });
    assert.equal(code, 0, stdout.slice(-3000) + stderr.slice(-3000));
    return stdout;
  }

  async function waitForRow(token: string, method: string, status: number): Promise<void> {
    const request = () => requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`), { method });
    await until(`${method} of ${token}`, request, (response) => response.status === status);
  }

  before(async () => {
    await removeLeftovers();
    env = await buildPulumiEnvironment({ environment: await lab.environment() });
    const backupHost = await createBackupHost();
    // This installs the last commit, without uncommitted changes.
    await installPackage(await findGitUrl(), project);
    const backup = { ...backupHost.keys, method: "physical", logDays: 7 };
    const source = stackFile()
      .set("backup", backup)
      .set("appServers.app.perDatacenter", { dc1: 1 })
      .write(join(folder.path, "Pulumi.test.yaml"));
    await runShell(
      `npx ha-cluster init --from ${source}
      printenv KEY | pulumi config set --secret --path ha-cluster:backup.privateKey
      pulumi config set --secret --path ha-cluster:backup.password ${randomBytes(24).toString("hex")}
      git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm 'Create the stack'
      git clone -q --bare . ${gitUrl}
      pulumi up --skip-preview --suppress-outputs`,
      project,
      { PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE, KEY: backupHost.privateKey },
    );
  });
  after(() => removeLeftovers().finally(() => folder.remove()));

  test("the runbook's commands bring back every uploaded write", async () => {
    await waitForRow(tokens[0]!, "PUT", 201);
    const taken = await runShell("npx ha-cluster backup now", project, { PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE });
    const [, backupId, backupNode] = /^backup (\w{8}): taken on (\S+)/m.exec(taken) ?? assert.fail(taken);
    for (const token of tokens.slice(1)) await waitForRow(token, "PUT", 201);
    await lab.sshOrThrow(backupNode!, "/opt/ha-cluster/backup.sh send");

    const servers = [...cluster.databases, cluster.appServers[0]!, ...cluster.loadBalancers];
    await lab.runOpenStackCommand("server", "delete", "--wait", ...servers);
    rmSync(project, { recursive: true });
    writeFileSync(join(folder.path, ".ha-cluster-test"), LAB_PASSPHRASE);

    const [clone, build, ...rest] = RUNBOOK;
    // The backup timer would soon do the same, and make the empty database the newest data in the repository.
    const trap = "npx ha-cluster backup now; ! npx ha-cluster restore --at latest </dev/null 2>&1";
    const script = [clone, build, trap, ...rest]
      .join("\n")
      .replace("GIT_URL", gitUrl)
      .replace("BACKUP_ID", backupId!)
      .replace("=~/", `=${folder.path}/`);
    const output = await runShell(script, folder.path);
    assert.match(output, /data of several clusters.*(\n +--from \w{8} +cluster test, .*){2}/);
    for (const token of tokens) await waitForRow(token, "GET", 200);
  });
});
