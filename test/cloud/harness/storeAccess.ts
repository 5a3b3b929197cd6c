import assert from "node:assert/strict";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { appShellIn } from "./application.ts";
import { lab, STACK_NAME } from "./support.ts";

/**
 * Runs `up` and returns its output. Asserts that no password appears in the preview, the output or the state.
 *
 * @param passwords reads the passwords after the run
 */
export async function upWithoutLeaks(stack: Stack, passwords: () => Promise<string[]>): Promise<string> {
  const preview = await stack.runOrThrow([
    "preview",
    "--diff",
    "--stack",
    STACK_NAME,
    "--config-file",
    stack.options.configFile!,
  ]);
  const output = await stack.up();
  const all = preview + output + (await stack.runOrThrow(["stack", "export", "--stack", STACK_NAME]));
  for (const each of await passwords()) assert.ok(each.length > 15 && !all.includes(each));
  return output;
}

/** Reads a store's client password and peer password from one of its servers. */
export async function readStorePasswords(name: string): Promise<string[]> {
  const found = (await lab.sshOrThrow(`test-${name}-dc1`, "cat /etc/ha-cluster/secrets/store")).match(
    /(?<=_PASSWORD=)\w+/g,
  );
  assert.equal(found?.length, 2);
  return found;
}

/** Asserts that a store's peer ports are open to its other servers, but not to application servers. */
export async function assertPeerPortsClosed(name: string): Promise<void> {
  const address = (await lab.sshOrThrow(`test-${name}-dc1`, ". /etc/ha-cluster/store; echo $NODE")).trim();
  for (const { port } of getStoreDefinition(name).peerPorts) {
    const probe = `/opt/ha-cluster/ask.sh tcp ${address} ${port} 2`;
    assert.match(await lab.sshOrThrow(`test-${name}-dc2`, probe), /open/);
    assert.equal(await appShellIn("dc1")(probe), "silent");
  }
}
