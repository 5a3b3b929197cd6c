import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { encryptStackSecret, createSelfSignedCertificate } from "../../../dev/harness/certificate.ts";
import { exec } from "../../../clients/process/exec.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { cluster, STACK_NAME, openTestStack, stackFile, VIPS } from "../harness/support.ts";
import { changeUnderLoad } from "../harness/underLoad.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("rotating secrets that the operator supplies", () => {
  const folder = temporaryFolder();
  const file = stackFile();
  const opened = () => openTestStack(file, folder.path);
  const secret = async (text: string) => encryptStackSecret(await opened(), text);

  before(async () => {
    await ensureDeployed(file, folder.path);
    await deployMonitorRelease(cluster);
  });
  after(async () => {
    await restoreSampleRelease(cluster);
    folder.remove();
  });

  test("changing the stack passphrase invalidates the old one and changes no server", async (t) => {
    const old = await opened();
    const now = await Stack.openExisting({ ...old.options, passphrase: "another one" });
    // change-secrets-provider has no --config-file option. It uses the stack file next to Pulumi.yaml.
    copyFileSync(join(ROOT, "Pulumi.yaml"), join(folder.path, "Pulumi.yaml"));
    const changePassphrase = (stack: Stack, input: string): Promise<string> =>
      stack.runOrThrow(["stack", "change-secrets-provider", "passphrase", "--stack", STACK_NAME], {
        input,
        cwd: folder.path,
      });
    await changeUnderLoad(t, { name: "changing the stack passphrase" }, async () => {
      await changePassphrase(old, "another one\n");
      try {
        await assert.rejects(old.outputs({ secrets: true }), /incorrect passphrase/);
        await assert.rejects(old.config(), /incorrect passphrase/);
        return await now.up(["--expect-no-changes"]);
      } finally {
        await changePassphrase(now, `${LAB_PASSPHRASE}\n`);
      }
    });
  });

  test("after a certificate and its key are replaced, only the new certificate is served", async (t) => {
    const { certificate, privateKey } = await createSelfSignedCertificate(folder.path);
    file.set("certificates.www", { certificate, privateKey: await secret(privateKey) });
    const stack = await opened();
    await changeUnderLoad(t, { name: "replacing a certificate and its key", trusted: certificate }, () => stack.up());
    const isServed = async (trusted: string): Promise<boolean> => {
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
    assert.deepEqual([await isServed(CERTIFICATE), await isServed(certificate)], [false, true]);
  });
});
