import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { exec } from "../../clients/process/exec.ts";
import { getLabStackStateFolder } from "../../dev/harness/lab/paths.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import { cluster, lab, openTestStack, STACK_NAME, stackFile } from "./harness/support.ts";
import { temporaryFolder } from "../support/folder.ts";

/** A `find` test that skips the gigabytes of files that are older than the cluster, such as those of its image. */
function changedSinceBuild(): string {
  return `-newerct @${Math.floor(statSync(getLabStackStateFolder(STACK_NAME)).birthtimeMs / 1000)}`;
}

describe("confidentiality of secrets", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  /** The secret values to search for. A private key is represented by a line from its middle. */
  let secretValues: string[];

  before(async () => {
    stack = await openTestStack(stackFile(), folder.path);
    const config = (path: string): Promise<string> =>
      stack.runOrThrow([
        "config",
        "get",
        "--path",
        path,
        "--stack",
        "test",
        "--config-file",
        stack.options.configFile!,
      ]);
    const root = (await config("rootSecret")).trim();
    const secrets = new DerivedSecrets(root);
    const middle = (key: string): string => key.trim().split("\n")[2]!;
    secretValues = [
      root,
      secrets.vrrpPassword(),
      secrets.databasePassword("app"),
      middle(secrets.clientKey().privateKey),
      middle(secrets.hostKey("lb-dc1").privateKey),
      middle(await config("certificates.www.privateKey")),
    ];
  });
  after(() => folder.remove());

  function assertNoSecretIn(text: string, where: string): void {
    secretValues.forEach((word, index) => assert.ok(!text.includes(word), `secret number ${index} in ${where}`));
  }

  /** Returns the diff together with the preview summary, which is printed on standard error. */
  async function previewOf(other: Stack): Promise<string> {
    const { stdout, stderr } = await other.preview(["--diff", "--show-secrets=false"]);
    return stdout + stderr;
  }

  test("the secrets that these tests search for are the deployed ones", async () => {
    const file = await lab.sshOrThrow("test-lb-dc1", "cat /etc/keepalived/password.conf");
    assert.ok(file.includes(secretValues[1]!));
    const key = await lab.sshOrThrow("test-lb-dc1", "cat /etc/haproxy/certs/www.pem");
    assert.ok(key.includes(secretValues[5]!));
  });

  test("`pulumi stack export` contains no secret", async () => {
    assertNoSecretIn(await stack.runOrThrow(["stack", "export", "--stack", "test"]), "the state");
  });

  test("stack outputs contain no secret", async () => {
    assertNoSecretIn(JSON.stringify(await stack.outputs()), "the outputs");
  });

  test("a preview contains no secret, and shows only the name of a new secret variable", async () => {
    // The preview of a renamed stack handles both the deployed and the planned secrets.
    const other = await openTestStack(stackFile().set("customer", "other").set("clusterName", "test"), folder.path);
    const [file, path] = [other.options.configFile!, "appServers.app.secrets.PROBE"];
    await other.runOrThrow([
      "config",
      "set",
      "--secret",
      "--path",
      path,
      "not-to-be-shown",
      "--stack",
      "test",
      "--config-file",
      file,
    ]);
    const shown = await previewOf(other);
    assert.match(shown, /appServers\.app\.secrets: PROBE is new; its applications restart/);
    assert.ok(!shown.includes("not-to-be-shown"));
    assertNoSecretIn(shown, "the preview");
  });

  test("no server has a secret in a group- or world-readable file, the journal or the process list", async () => {
    const patterns = `${secretValues.join("\n")}\n`;
    for (const machine of [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers]) {
      // The patterns come on stdin, or grep's own command line would be found.
      const script = [
        "umask 077; cat >/root/words",
        "install -m 644 /root/words /root/planted",
        `find / -xdev -type f ${changedSinceBuild()} -perm /044 -size -4096k -print0 | xargs -0 -r grep --files-with-matches --fixed-strings --file=/root/words --`,
        "journalctl --quiet --no-pager | grep --fixed-strings --file=/root/words | head -3",
        "cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep --fixed-strings --file=/root/words",
        "rm /root/words /root/planted",
      ].join("; ");
      const { stdout } = await lab.sshWithInput(machine, script, patterns);
      assert.equal(stdout, "/root/planted\n", machine);
    }
  });

  test("the operator's machine has no secret in a group- or world-readable file", async () => {
    const list = `find /var/lib/ha-cluster /var/cache/ha-cluster /tmp -xdev -type f ${changedSinceBuild()} -perm /044 -size -1024k -print0`;
    // The patterns come on stdin, or grep's own command line would be found.
    const search = `patterns=$(mktemp); trap 'rm -f "$patterns"' EXIT; cat >"$patterns"; ${list} | xargs -0 -r grep --files-with-matches --fixed-strings --file="$patterns" --`;
    const { stdout } = await exec("bash", ["-c", search], { input: `${secretValues.join("\n")}\n` });
    assert.equal(stdout, "");
  });

  test("servers no longer use the temporary host key from their user data", async () => {
    for (const machine of [cluster.loadBalancers[0]!, cluster.databases[0]!, cluster.appServers[0]!]) {
      const userData = await lab.sshOrThrow(machine, "cat /var/lib/cloud/instance/user-data.txt");
      const shown = (await lab.sshOrThrow(machine, "ssh-keyscan 127.0.0.1 2>&1 | grep -v ^#")).trim().split("\n");
      assert.ok(userData.includes('"ed25519_public":"ssh-ed25519 '), machine);
      assert.deepEqual(
        shown.map((line) => userData.includes(line.split(" ")[2] ?? "")),
        [false],
        machine,
      );
      assertNoSecretIn(userData, `the user data of ${machine}`);
    }
  });

  test("only root can read the secret files", async () => {
    for (const [machine, paths] of [
      ["test-lb-dc1", ["/etc/keepalived/password.conf", "/etc/haproxy/certs/www.pem"]],
      ["test-db-dc1", ["/etc/ha-cluster/secrets/database"]],
      ["test-app-dc1-1", ["/etc/ha-cluster/secrets/app.env"]],
    ] as const) {
      assert.match(await lab.sshOrThrow(machine, `stat --format %a:%U ${paths.join(" ")}`), /^(600:root\n)+$/);
    }
  });
});
