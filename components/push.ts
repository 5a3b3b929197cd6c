import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change.ts";
import type { Role } from "../core/plan/servers.ts";
import type { ConfigFile } from "../core/base/file.ts";
import { bundleFiles } from "../core/push/render/bundle.ts";
import { FLOATING_IP_RULES_FILE } from "../core/push/render/nftables.ts";
import { FIREWALL_FILE } from "../core/state/ServerFiles.ts";
import type { ClusterContext, ServerOrder } from "./context.ts";
import { afterHostKeyInstalled } from "./login.ts";
import type { Machine } from "./machines/machine.ts";
import { uploadRelease, type ReleaseUploadArgs } from "./release.ts";
import {
  sudoPrefix,
  SSH_CONNECT_ATTEMPTS,
  copyToServer,
  withTimeout,
  runOnCreateOnly,
  declareRemoteCommand,
  declareOneTimeCommand,
} from "./remote.ts";
import type { NodeScripts } from "./scripts.ts";
import type { PushStep } from "../core/state/deployed.ts";
import {
  withTrigger,
  withLogin,
  SCRIPTS_UPLOAD_PATH,
  formatInstallCommand,
  formatPushCommand,
} from "../core/state/commandText.ts";
import { confirmNetworkChanges } from "./confirmNetworkChanges.ts";

/** The scripts, configuration files, secrets and application release to install on one server. */
export interface ServerDeploymentArgs {
  role: Role;
  machine: Machine;
  scripts: NodeScripts;
  files: ConfigFile[];
  secrets: ConfigFile[];
  /** The events, such as a resize, after which a server's files are pushed again even if they are unchanged. */
  change: Pick<Change, "pushTriggers" | "packageInstalls">;
  /** Who last changed the configuration files, for the change history on the server. */
  configAuthor: string | undefined;
  /**
   * The step that lets this server initialize a new database cluster, application group or data store. Set only for the
   * first server of each.
   */
  bootstrapStep?: BootstrapStep;
  /** The release for an application server, if the stack file specifies one. */
  delivery?: ReleaseUploadArgs;
  /** For an application server on a routed network, the text of {@link FLOATING_IP_RULES_FILE}. */
  floatingIpRules?: pulumi.Output<string>;
}

/** What the steps of a push wait for. */
export interface PushOrder {
  /** Precedes all steps. */
  start: pulumi.Input<pulumi.Resource[]>;
  /** Precedes the steps that change what the server runs. Absent if `start` does: only a new server starts early. */
  turn?: pulumi.Input<pulumi.Resource[]>;
}

/** Decides when a server's push starts. If `turn` is given, the server also waits for it to resolve. */
export function planPushOrder(
  id: string,
  machine: Machine,
  context: ClusterContext,
  { reachable, gate, turn }: ServerOrder & { turn?: Promise<unknown> | undefined },
): PushOrder {
  const inTurn = (resources: pulumi.Input<pulumi.Resource[]>): pulumi.Input<pulumi.Resource[]> =>
    turn ? pulumi.output(turn.then(() => true)).apply(() => pulumi.output(resources)) : resources;
  return context.change.packageInstalls[id]?.isDue === true
    ? { start: afterHostKeyInstalled(id, machine, context, reachable), turn: inTurn(gate) }
    : { start: inTurn(afterHostKeyInstalled(id, machine, context, gate)) };
}

export interface BootstrapStep {
  /** The Pulumi name of the bootstrap command. The name is the same whichever server runs the command. */
  name: string;
  /** The script that allows the server to initialize a new database cluster, application group or data store. */
  script: string;
  /** The message to print instead of running `script` if `isBootstrapped` is true. Stored in the Pulumi state. */
  skipMessage: string;
  /**
   * Whether the database cluster, application group or data store is already initialized, even if the Pulumi state has
   * no record of that.
   */
  isBootstrapped: boolean;
}

/**
 * Pushes scripts, secrets and configuration to a server, in this order. Returns the last step, which completes when the
 * server passes its health check.
 *
 * Secrets have a separate Command, because one secret in stdin would hide all of stdin from a preview.
 *
 * @param name the server's id
 */
export function pushToServer(
  name: string,
  args: ServerDeploymentArgs,
  opts: { parent: pulumi.Resource },
  order: PushOrder,
): pulumi.Resource {
  return prepareConfigPush(name, args, opts, order).pushConfig([]);
}

/** Reloads the firewall only if it already includes the rules. Otherwise, the configuration push loads them. */
const INSTALL_FLOATING_IP_RULES = `sh -ec 'cat >"$0"; sync "$0"; ! grep -qsF "$0" "$1" || nft -f "$1"' ${FLOATING_IP_RULES_FILE} ${FIREWALL_FILE}`;

export interface PreparedConfigPush {
  /** The commands, such as uploading secrets, that must complete before configuration files are installed. */
  prerequisites: pulumi.Resource[];
  /** Declares the command that installs the configuration files, after `prerequisites` and `dependencies`. */
  pushConfig: (dependencies: pulumi.Resource[]) => pulumi.Resource;
}

/** Declares the uploads of scripts, secrets and the release. The caller declares the configuration push later. */
export function prepareConfigPush(
  name: string,
  args: ServerDeploymentArgs,
  opts: { parent: pulumi.Resource },
  { start, turn }: PushOrder,
): PreparedConfigPush {
  const sudo = sudoPrefix(args.machine.ssh);
  const scripts = installScripts(name, args, opts, start);
  const adoption = adoptHost(name, args, { ...opts, dependsOn: [scripts] });
  const installed = adoption ? [scripts, adoption] : [scripts];
  const bundle = args.scripts.abridgeBundle(bundleFiles(args.files));
  const prepared = [...installed, ...installPackages(name, args, bundle, opts, installed)];
  const ready = turn ? pulumi.output(turn).apply((others) => [...prepared, ...others]) : prepared;
  const secrets = declareRemoteCommand(
    `${name}-secrets`,
    {
      script: formatPushStep(name, "secrets", formatPushCommand(args.role, "secrets"), args),
      stdin: pulumi.secret(bundleFiles(args.secrets)),
      logging: "none",
    },
    args.machine,
    { ...opts, dependsOn: ready, additionalSecretOutputs: ["stdout", "stderr"] },
  );
  const bootstrap =
    args.bootstrapStep &&
    allowServerToBootstrapCluster(args.machine, args.bootstrapStep, { ...opts, dependsOn: ready });
  const release = args.delivery && uploadRelease(name, args.delivery, args.machine, { ...opts, dependsOn: prepared });
  const { volumeArguments } = args.machine;
  const volume =
    volumeArguments &&
    declareRemoteCommand(
      `${name}-volume`,
      { script: pulumi.interpolate`${sudo}${withTimeout("/opt/ha-cluster/storage-volume.sh")} ${volumeArguments}` },
      args.machine,
      { ...opts, dependsOn: ready },
    );
  // An application may call the cluster's URLs while it starts, so the rules precede the configuration.
  const floatingIps =
    args.floatingIpRules &&
    declareRemoteCommand(
      `${name}-floating-ips`,
      { script: `${sudo}${INSTALL_FLOATING_IP_RULES}`, stdin: args.floatingIpRules },
      args.machine,
      { ...opts, dependsOn: ready },
    );
  const prerequisites = [secrets, bootstrap, release, volume, floatingIps].filter((each) => each !== undefined);
  const pushConfig = (others: pulumi.Resource[]): pulumi.Resource => {
    const dependsOn = [...prerequisites, ...others];
    const push = declareRemoteCommand(
      `${name}-config`,
      {
        script: formatPushStep(name, "config", formatPushCommand(args.role, "files", args.configAuthor), args),
        stdin: bundle,
        attempts: SSH_CONNECT_ATTEMPTS.booting,
      },
      args.machine,
      { ...opts, dependsOn },
    );
    return confirmNetworkChanges(push, args.machine.ssh, dependsOn);
  };
  return { prerequisites, pushConfig };
}

/** Uploads and installs a server's scripts. The Pulumi state holds only the upload's hash and the script version. */
function installScripts(
  name: string,
  args: ServerDeploymentArgs,
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const { ssh } = args.machine;
  const login = ssh.login ?? ssh.user;
  const source = args.scripts.file(withLogin(withTrigger("", args.change.pushTriggers.scripts[name]), login));
  const copied = copyToServer(`${name}-copy`, { source, to: SCRIPTS_UPLOAD_PATH }, args.machine, {
    ...opts,
    dependsOn: dependencies,
  });
  const install = formatPushStep(name, "scripts", formatInstallCommand(args.role, args.scripts.version), args);
  const run = { script: withLogin(install, login), attempts: SSH_CONNECT_ATTEMPTS.booting };
  return declareRemoteCommand(`${name}-scripts`, run, args.machine, { ...opts, dependsOn: [copied] });
}

/** Installs a new server's packages, which takes longer than the rest of its push. */
function installPackages(
  name: string,
  { change, role, machine }: ServerDeploymentArgs,
  bundle: string,
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource[] {
  const step = change.packageInstalls[name];
  if (!step) return [];
  const script = withTimeout(formatPushCommand(role, "packages"));
  const args = { ssh: machine.ssh, script, stdin: bundle, attempts: SSH_CONNECT_ATTEMPTS.booting, ...step };
  return [declareOneTimeCommand(`${name}-packages`, args, opts, dependencies)];
}

/**
 * Allows one server to initialize a new database cluster, data store or application group. Once any member is
 * configured, the command never runs again, so a recreated first server joins its peers. Otherwise that server could
 * start an empty cluster that overwrites their data, or serve the sample application instead of their release.
 */
function allowServerToBootstrapCluster(
  machine: Machine,
  { name, script, skipMessage, isBootstrapped }: BootstrapStep,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  return runOnCreateOnly(
    name,
    { script: `/opt/ha-cluster/${script}`, what: skipMessage, done: isBootstrapped },
    machine,
    opts,
  );
}

/**
 * Prepares a host that ha-cluster did not create, and releases it when it is removed or the stack is destroyed. The
 * resource is never replaced, because deleting the old resource would release the host.
 */
function adoptHost(
  name: string,
  args: ServerDeploymentArgs,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource | undefined {
  const { adoption, ssh } = args.machine;
  if (adoption === undefined) return undefined;
  const sudo = sudoPrefix(ssh);
  const script = formatPushStep(name, "adoption", `/opt/ha-cluster/${adoption.script}`, args);
  const releaseScript = `/opt/ha-cluster/${adoption.releaseScript}`;
  // The script deletes itself last, so it may be missing when an interrupted `pulumi destroy` is repeated.
  const releaseCommand = `[ ! -e ${releaseScript} ] || ${sudo}${withTimeout(releaseScript)}`;
  return declareRemoteCommand(
    `${name}-adoption`,
    { script, stdin: adoption.stdin, onDelete: releaseCommand },
    args.machine,
    opts,
  );
}

function formatPushStep(id: string, step: PushStep, script: string, { machine, change }: ServerDeploymentArgs): string {
  return withTrigger(`${sudoPrefix(machine.ssh)}${withTimeout(script)}`, change.pushTriggers[step][id]);
}
