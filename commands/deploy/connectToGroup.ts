import { RotationReader, SHOW_ROTATION_COMMAND } from "../../clients/ssh/balancers/rotationReader.ts";
import { summarizeSshErrors, SshClient, FIRST_COMMAND, SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import { requireSuccess, type ExecResult } from "../../clients/process/exec.ts";
import { DEPLOY_USER, type DeploySettings } from "../../core/tiers/app/deployKeys.ts";
import { type DeployTarget, EXPORT_HINT } from "./deployTarget.ts";
import { buildSshAccess } from "../../clients/pulumi/sshAccess.ts";

export interface ConnectedServer {
  name: string;
  ssh: SshClient;
}

/** Open SSH connections to the servers of a group, made with a deploy key. */
export interface GroupConnection extends AsyncDisposable {
  settings: DeploySettings;
  /** The reachable servers, sorted by name. There is at least one. */
  servers: ConnectedServer[];
  /** One message for each server that could not be reached. */
  errors: string[];
  /** The addresses of the servers that were added after the target file was exported. */
  unlistedAddresses: string[];
  rotation: RotationReader;
}

/** @param privateKey the text of the deploy key. Without it, ssh uses its agent and its default keys. */
export async function connectToGroup(target: DeployTarget, privateKey: string | undefined): Promise<GroupConnection> {
  const ssh = createSshClient(target, privateKey);
  const attempts = await Promise.all(
    target.servers
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map(async (server) => ({ ...server, ssh, ...(await ssh.exec(server.name, "settings", FIRST_COMMAND)) })),
  );
  const servers = attempts.filter(({ code }) => code === 0);
  const failures = attempts.filter(({ code }) => code !== 0);
  const askBalancer = (name: string): Promise<ExecResult> => ssh.exec(name, SHOW_ROTATION_COMMAND);
  if (servers.length === 0) {
    // ssh discards the errors of its connection to a jump host, so the load balancers are contacted directly.
    const balancers = await Promise.all(
      target.loadBalancers.map(async ({ name }) => ({ name, ...(await askBalancer(name)) })),
    );
    await ssh.close();
    const errors = [...balancers.filter(({ code }) => code === SSH_FAILURE_EXIT_CODE), ...failures].map(
      describeFailure,
    );
    throw new Error(
      `Cannot reach any server of group ${target.group}:\n${errors.map((error) => `  ${error}\n`).join("")}` +
        `Check that your key is in the group's deployKeys, and your address in ssh.allowedFrom. If they are, the servers may have changed. ${EXPORT_HINT}`,
    );
  }
  const settings = servers.map(({ stdout }) => JSON.parse(stdout) as DeploySettings);
  const members = [...new Set(settings.flatMap(({ addresses }) => addresses))];
  return {
    settings: settings[0]!,
    servers,
    errors: failures.filter(({ address }) => members.includes(address)).map(describeFailure),
    unlistedAddresses: members.filter((member) => !attempts.some(({ address }) => address === member)),
    rotation: new RotationReader(
      target.loadBalancers.map(
        ({ name }) =>
          async () =>
            requireSuccess(`The query of ${name}`, await askBalancer(name)),
      ),
      (text) => console.error(`warning: ${text}`),
    ),
    [Symbol.asyncDispose]: () => ssh.close(),
  };
}

/** Returns one message for each server of the group that is not connected. */
export function describeMissingServers({ errors, unlistedAddresses }: GroupConnection): string[] {
  return [...errors, ...unlistedAddresses.map((address) => `${address}: not in the target file. ${EXPORT_HINT}`)];
}

const describeFailure = ({ name, stderr }: { name: string; stderr: string }): string =>
  `${name}: ${summarizeSshErrors(stderr)}`;

function createSshClient({ loadBalancers, servers }: DeployTarget, sshPrivateKey = ""): SshClient {
  const toConnection = ({ address: host, hostKey }: DeployTarget["servers"][number]) => ({
    host,
    hostKey,
    user: DEPLOY_USER,
    privateKey: "",
  });
  const proxy = toConnection(loadBalancers[0]!);
  const access = buildSshAccess(
    new Map([
      ...loadBalancers.map((each) => [each.name, toConnection(each)] as const),
      ...servers.map((each) => [each.name, { ...toConnection(each), proxy }] as const),
    ]),
  );
  const jumpHosts = loadBalancers.map(({ name }) => name);
  // The connections must survive Ctrl-C, so that the current step can report its result.
  return new SshClient({ ...access, sshPrivateKey, jumpHosts }, { identity: [], isPatient: true, ownSession: true });
}
