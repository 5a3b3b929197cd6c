import * as pulumi from "@pulumi/pulumi";
import { RUN_ENV_VARIABLES } from "../core/base/switches.ts";
import type { PulumiTargets } from "../core/base/urnPatterns.ts";
import { readTargets } from "../clients/pulumi/readTargets.ts";
import { resolveCloudAccess, CloudSession } from "../clients/openstack/session.ts";

/** Where the cluster's resources go in a user's program. */
export interface ClusterPlacement {
  parent?: pulumi.Resource;
  /** Whether the cluster has the resource option `protect`. */
  isProtected?: boolean;
}

/** The options of one Pulumi run, mostly from the environment variables that core/base/switches.ts describes. */
export interface RunOptions extends ClusterPlacement {
  isPreview: boolean;
  isRecoveryRun: boolean;
  /** True for `pulumi preview` and `ha-cluster recover`: this program changes nothing and connects to no server. */
  isReadOnly: boolean;
  /** Whether Pulumi leaves some of the servers alone. limitToTargets.ts also sets it. */
  isTargetedRun: boolean;
  isPortRepair: boolean;
  isLockHeld: boolean;
  mayRestartLastHealthy: boolean;
  lostServers: string[];
  serversToReplace: string[];
  /** The URNs that were passed to `pulumi up --replace`. */
  replaceTargets: string[];
  targets: PulumiTargets;
  rebuiltServers: string[];
  unhealthyServers: string[];
  overwriteRun: string | undefined;
  deployedDatabaseTls: string | undefined;
  /** The socket of the SSH agent that the command plugin connects to before each login. */
  sshAgentSocket: string | undefined;
  argsFile: string | undefined;
  /** The configuration of the cluster's OpenStack provider, in which `cloud` names an entry of clouds.yaml. */
  provider: Record<string, unknown>;
  /** Logs in to the cloud that the OpenStack provider uses, for requests that the provider has no function for. */
  openCloudSession: () => Promise<CloudSession>;
}

const FALSE_ENV_VALUES = ["0", "false", "no", "off"];

/** Reads the options of this Pulumi run from environment variables. An empty variable counts as unset. */
export function readRunOptions(env: NodeJS.ProcessEnv, provider = readDefaultProviderConfig()): RunOptions {
  type Switch = keyof typeof RUN_ENV_VARIABLES;
  const text = (key: Switch): string | undefined => env[RUN_ENV_VARIABLES[key]]?.trim() || undefined;
  const list = (key: Switch): string[] => text(key)?.split(/\s*,\s*/) ?? [];
  const isOn = (key: Switch): boolean => !FALSE_ENV_VALUES.includes(text(key)?.toLowerCase() ?? "off");

  const isPreview = pulumi.runtime.isDryRun();
  const isRecoveryRun = isOn("recoveryRun");
  const targets = readTargets();
  return {
    isPreview,
    isRecoveryRun,
    isReadOnly: isPreview || isRecoveryRun,
    isTargetedRun: isOn("targetedRun"),
    isPortRepair: isOn("targetedRun"),
    isLockHeld: isOn("lockHeld"),
    mayRestartLastHealthy: isOn("restartLastHealthy"),
    lostServers: list("lostServers"),
    serversToReplace: list("serversToReplace"),
    replaceTargets: targets.replaced,
    targets,
    rebuiltServers: list("rebuiltServers"),
    unhealthyServers: list("unhealthyServers"),
    overwriteRun: text("overwriteRun"),
    deployedDatabaseTls: text("deployedDatabaseTls"),
    sshAgentSocket: isOn("ownCommandPlugin") ? undefined : env["SSH_AUTH_SOCK"] || undefined,
    argsFile: text("argsFile"),
    provider,
    openCloudSession: () => CloudSession.open(resolveCloudAccess(provider, env)),
  };
}

function readDefaultProviderConfig(): Record<string, unknown> {
  const entries = Object.entries(pulumi.runtime.allConfig()).filter(([key]) => key.startsWith("openstack:"));
  return Object.fromEntries(entries.map(([key, value]) => [key.slice("openstack:".length), value]));
}
