import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { encryptStackSecret, createSelfSignedCertificate } from "../../harness/certificate";
import { exec } from "../../clients/exec";
import { Fleet, type ClusterOutputs } from "../../clients/ssh/fleet";
import { buildLabClientCommand } from "../../clients/lab/lab";
import { LAB_PASSPHRASE, ROOT } from "../../clients/lab/paths";
import { Stack } from "../../clients/pulumi/stack";
import { DerivedSecrets } from "../../core/secrets/derive";
import { cluster, lab, NAME, open, stackFile, VIPS } from "../lab/support";
import { throughout } from "../lab/underLoad";
import { temporaryFolder } from "../support/folder";
import { CERTIFICATE } from "../support/specs";
import { deploy, withdraw } from "../monitors/release";

describe("another secret of those that operators give", () => {
  const folder = temporaryFolder();
  const keyOf = (name: string) => new DerivedSecrets(name).clientKey();
  /** Each test changes a part of it. Adverts of whole seconds carry a password. */
  const file = stackFile().set("vrrp", { advertInterval: 1 });
  const opened = () => open(file, folder.path);
  const operators = (...names: string[]) =>
    file.set("ssh.authorizedKeys", Object.fromEntries(names.map((name) => [name, keyOf(name).publicKey])));
  const secret = async (text: string) => encryptStackSecret(await opened(), text);

  before(async () => {
    await deploy(cluster);
    operators("ann", "bob").set("vrrp.password", await secret("f1rst-pw"));
    await (await opened()).up();
  });
  after(async () => {
    await (await open(stackFile(), folder.path)).up();
    await withdraw(cluster);
    folder.remove();
  });

  test("an operator's key goes, another one comes, and a third stays", async (t) => {
    operators("bob", "carl");
    const stack = await opened();
    const letIn = async (name: string): Promise<number> => {
      const fleet = Fleet.fromOutputs({
        ...(await stack.outputs<ClusterOutputs>()),
        sshPrivateKey: keyOf(name).privateKey,
      });
      try {
        const answers = await Promise.all(fleet.listServers().map((each) => fleet.run(each, "true")));
        return answers.filter(({ code }) => code === 0).length;
      } finally {
        await fleet.close();
      }
    };
    assert.equal(await letIn("ann"), 9);
    await throughout(t, { name: "other keys of operators" }, () => stack.up());
    assert.deepEqual([await letIn("ann"), await letIn("bob"), await letIn("carl")], [0, 9, 9]);
  });

  test("the VRRP password: who has the new one refuses the old one, and the VIPs stay with one", async (t) => {
    file.set("vrrp.password", await secret("s3cond"));
    const stack = await opened();
    const { begin } = await throughout(t, { name: "another VRRP password" }, () => stack.up());
    // The first that is changed.
    const said = await lab.sshOrThrow(
      "test-lb-dc3",
      `journalctl -q -o cat -u keepalived --since @${Math.floor(begin / 1000)}`,
    );
    assert.match(said, /\(EXTERN\) received an invalid passwd/);
    for (const at of [1, 2, 3])
      assert.match(await lab.sshOrThrow(`test-lb-dc${at}`, "cat /etc/keepalived/password.conf"), /auth_pass s3cond\n/);
    await cluster.waitForMaster(cluster.addresses(["ipv4", "ipv6"]));
  });

  test("the passphrase: the old one opens nothing, and no server is touched", async (t) => {
    const old = await opened();
    const now = await Stack.existing({ ...old.options, passphrase: "another one" });
    // It takes no --config-file, but the one beside the project's.
    copyFileSync(join(ROOT, "Pulumi.yaml"), join(folder.path, "Pulumi.yaml"));
    const turn = (stack: Stack, input: string): Promise<string> =>
      stack.runOrThrow(["stack", "change-secrets-provider", "passphrase", "--stack", NAME], {
        input,
        cwd: folder.path,
      });
    await throughout(t, { name: "another passphrase" }, async () => {
      await turn(old, "another one\n");
      try {
        await assert.rejects(old.outputs({ secrets: true }), /incorrect passphrase/);
        await assert.rejects(old.config(), /incorrect passphrase/);
        return await now.up(["--expect-no-changes"]);
      } finally {
        await turn(now, `${LAB_PASSPHRASE}\n`);
      }
    });
  });

  test("a certificate's key: nobody shows the old one any more", async (t) => {
    const { certificate, privateKey } = await createSelfSignedCertificate(folder.path);
    file.set("certificates.www", { certificate, privateKey: await secret(privateKey) });
    const stack = await opened();
    await throughout(t, { name: "another key of a certificate", trusted: certificate }, () => stack.up());
    const isShown = async (trusted: string): Promise<boolean> => {
      const ca = join(folder.path, "ca.pem");
      writeFileSync(ca, trusted);
      const to = ["--resolve", `www.example.com:443:${VIPS.www.ipv4}`, "https://www.example.com/healthz"];
      return (
        (
          await exec(
            ...buildLabClientCommand("curl", "-sf", "--noproxy", "*", "--max-time", "10", "--cacert", ca, ...to),
          )
        ).code === 0
      );
    };
    assert.deepEqual([await isShown(CERTIFICATE), await isShown(certificate)], [false, true]);
  });
});
