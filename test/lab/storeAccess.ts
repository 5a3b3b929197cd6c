import assert from "node:assert/strict";
import type { Stack } from "../../clients/pulumi/stack";
import { storeOf } from "../../core/tiers/store/stores";
import { applicationIn } from "./application";
import { lab, NAME } from "./support";

/**
 * Runs `up` and returns its output. Asserts that no password appears in the preview, the output or the state.
 *
 * @param passwords reads the passwords after the run
 */
export async function upInSecret(stack: Stack, passwords: () => Promise<string[]>): Promise<string> {
  const before = await stack.runOrThrow([
    "preview",
    "--diff",
    "--stack",
    NAME,
    "--config-file",
    stack.options.configFile!,
  ]);
  const said = await stack.up();
  const all = before + said + (await stack.runOrThrow(["stack", "export", "--stack", NAME]));
  for (const each of await passwords()) assert.ok(each.length > 15 && !all.includes(each));
  return said;
}

/** Reads a store's client password and peer password from one of its servers. */
export async function passwordsOfStore(name: string): Promise<string[]> {
  const found = (await lab.sshOrThrow(`test-${name}-dc1`, "cat /etc/ha-cluster/secrets/store")).match(
    /(?<=_PASSWORD=)\w+/g,
  );
  assert.equal(found?.length, 2);
  return found;
}

/** Asserts that a store's peer ports are open to its other servers, but not to application servers. */
export async function assertClosed(name: string): Promise<void> {
  const address = (await lab.sshOrThrow(`test-${name}-dc1`, ". /etc/ha-cluster/store; echo $NODE")).trim();
  for (const { port } of storeOf(name).peerPorts) {
    const knock = `/opt/ha-cluster/ask.sh tcp ${address} ${port} 2`;
    assert.match(await lab.sshOrThrow(`test-${name}-dc2`, knock), /open/);
    assert.equal(await applicationIn("dc1")(knock), "silent");
  }
}
