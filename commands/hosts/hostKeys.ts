import { HostKeyMismatchError, keepProcessAlive, SshPool } from "../../clients/ssh/sshPool.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { computeClusterChange } from "../../core/diff/change.ts";
import { configKeyForHostKey } from "../../core/hosts/diff/dedicatedHosts.ts";
import { listHostLogins } from "../../program/hosts/dedicated/listHostLogins.ts";
import type { DedicatedStack } from "./readDedicatedStack.ts";

/** What a host answered. With neither `fingerprint` nor `error`, it has the expected key. */
export interface ScannedHost {
  id: string;
  name: string;
  address: string;
  /** Whether the host has been configured, so that a new key means that its data is lost. */
  isInService: boolean;
  /** The fingerprint of a key that the stack does not expect. */
  fingerprint?: string;
  error?: string;
}

/**
 * Connects to the planned hosts, and compares their keys with the stack's. The internal hosts are reached through the
 * load balancers, whose new keys are trusted for that purpose only. No command is run.
 *
 * @param only the ID of the only host to scan
 */
export async function scanHostKeys({ plan, deployed, keys }: DedicatedStack, only?: string): Promise<ScannedHost[]> {
  const change = computeClusterChange(plan, deployed);
  const scan = async (areBalancers: boolean, hostKeys: typeof plan.hostKeys): Promise<ScannedHost[]> => {
    const hosts = listHostLogins({ ...plan, hostKeys }, change, keys);
    using pool = new SshPool(hosts);
    const scans = hosts
      .filter(({ id, role }) => (role === "load-balancer" || role === "host") === areBalancers && id === (only ?? id))
      .map(async ({ id, name, connection }) => ({
        ...{ id, name, address: connection.host, isInService: change.protectedServers.includes(id) },
        ...(await pool.hasFirstBootKey(connection).then(
          () => ({}),
          (error: unknown) =>
            error instanceof HostKeyMismatchError
              ? { fingerprint: error.fingerprint }
              : { error: (error as Error).message },
        )),
      }));
    return await keepProcessAlive(Promise.all(scans));
  };
  const balancers = await scan(true, plan.hostKeys);
  return [...balancers, ...(await scan(false, { ...plan.hostKeys, ...collectFingerprints(balancers) }))];
}

export function collectFingerprints(hosts: readonly ScannedHost[]): Record<string, string> {
  return Object.fromEntries(
    hosts.flatMap(({ id, fingerprint }) => (fingerprint === undefined ? [] : [[id, fingerprint]])),
  );
}

/** Writes fingerprints into the stack file. If the program has the settings instead, throws with the lines to add. */
export async function recordHostKeys(
  stack: Stack,
  { usesStackFile }: Pick<DedicatedStack, "usesStackFile">,
  fingerprints: Record<string, string>,
): Promise<void> {
  const entries = Object.entries(fingerprints);
  if (!usesStackFile)
    throw new Error(
      `The program has this stack's settings. Add these lines to its \`machines.hostKeys\`, then run the command again:\n${entries.map(([id, each]) => `  "${id}": "${each}",`).join("\n")}`,
    );
  // A `machines` map in the stack file hides the project's default, so it needs its own `source`.
  const values = ["machines.source=dedicated", ...entries.map(([id, each]) => `${configKeyForHostKey(id)}=${each}`)];
  const pairs = values.flatMap((each) => ["--plaintext", `ha-cluster:${each}`]);
  await stack.runOrThrow(["config", "set-all", "--path", ...pairs, ...stack.stackArguments()]);
}
