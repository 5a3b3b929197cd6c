import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { type PoolConnection, SshPool } from "../clients/ssh/sshPool.ts";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import type { SshConnection } from "./machines/machine.ts";

/** Loading a firewall for the first time can hang a connection, so an attempt must end well before the push gives up. */
const ATTEMPT_TIMEOUT_SECONDS = 15;

/**
 * Keeps logging in to a dedicated host while a push runs there. The push rolls back a network change unless a new
 * connection confirms it; see core/push/server/system/network.sh. This cannot be a Command, which would run afterwards.
 *
 * @param dependencies the push starts when these are complete
 * @returns `push`
 */
export function confirmNetworkChanges(
  push: pulumi.Resource,
  ssh: SshConnection,
  dependencies: readonly pulumi.Resource[],
): pulumi.Resource {
  if (!ssh.confirmsNetworkChanges || pulumi.runtime.isDryRun()) return push;
  let isRunning = true;
  push.urn.apply(() => (isRunning = false));
  pulumi.output({ ssh, urns: dependencies.map(({ urn }) => urn) }).apply(({ ssh: known }) => {
    void keepConfirming({ ...known, proxy: known.jump }, () => isRunning);
  });
  return push;
}

/** Does not keep the process alive, because `isRunning` stays true after a failed push. */
async function keepConfirming(connection: PoolConnection, isRunning: () => boolean): Promise<void> {
  let token = "";
  for (;;) {
    if (token === "") await sleep(1000, undefined, { ref: false });
    if (!isRunning()) return;
    using pool = new SshPool([]);
    const command = `${SERVER_SCRIPTS_DIR}/confirm-network.sh ${token}`;
    const output = await pool.run(connection, command, "", ATTEMPT_TIMEOUT_SECONDS).catch(() => "");
    token = /^\d+$/m.exec(output)?.[0] ?? "";
  }
}
