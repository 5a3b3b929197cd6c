import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, Socket, type TcpNetConnectOpts } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { mock } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { answerInvoke, session } from "./mockCloud.ts";
import { temporaryFolder } from "./folder.ts";
import type { RawStack } from "./specs.ts";
import type { PendingOperation, StateResource } from "../../core/state/resources.ts";

export interface Scenario {
  config: RawStack;
  isPreview?: boolean;
  state?: StateResource[];
  pending?: PendingOperation[];
  env?: Record<string, string>;
  /** Files in the project folder, by name. */
  files?: Record<string, string>;
  /** Keys that the engine reports as unencrypted. All others count as secrets. */
  plainKeys?: string[];
  roles?: string[];
  /** Called for each declared resource. Returns the outputs that the cloud adds to its inputs. */
  onResource?: (resource: pulumi.runtime.MockResourceArgs) => object | undefined;
  /** The description of every server in Nova. */
  serverDescription?: string;
  /** The port security of the provider's network. By default, Neutron lacks that extension. */
  portSecurity?: boolean;
}

export interface Outcome<T> {
  result?: T;
  /** The message that the run failed with. */
  error?: string;
  /** Every request to the cloud except the login, as `METHOD path`. */
  requests: string[];
  /** The names of the declared resources. */
  resources: string[];
  warnings: string[];
}

/** The address that the mock Neutron reports as allocated to another project. */
export const FOREIGN_ADDRESS = "203.0.113.109";

/**
 * Runs a Pulumi program in this process, against a mock engine and a loopback OpenStack mock that records all requests.
 * The provider's functions answer from `cloud` in mockCloud.ts. No server is reachable.
 */
export async function runProgram<T>(program: () => Promise<T>, scenario: Scenario): Promise<Outcome<T>> {
  const outcome: Outcome<T> = { requests: [], resources: [], warnings: [] };
  const api = await startCloudApi(scenario, outcome.requests);
  const folder = temporaryFolder();
  const [cwd, env] = [process.cwd(), process.env];
  try {
    writeProject(folder.path, scenario);
    process.chdir(folder.path);
    process.env = { PATH: folder.path, OS_AUTH_URL: `http://127.0.0.1:${api.port}/v3`, ...scenario.env };
    blockConnectionsExceptTo(api.port);
    await mockEngine(scenario, outcome);
    await pulumi.runtime.runInPulumiStack(async () => {
      try {
        outcome.result = await program();
      } catch (error) {
        if (!pulumi.RunError.isInstance(error)) throw error;
        outcome.error = error.message;
      }
    });
    await pulumi.runtime.disconnect();
    return outcome;
  } finally {
    mock.restoreAll();
    process.env = env;
    process.chdir(cwd);
    folder.remove();
    api.server.closeAllConnections();
    api.server.close();
  }
}

export function newPrivateKey(): string {
  return generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({
    type: "pkcs1",
    format: "pem",
  });
}

/** The folder is also the whole PATH: `pulumi` exports the scenario's state, and `ssh` reports a host without SFTP. */
function writeProject(folder: string, { state = [], pending = [], files = {} }: Scenario): void {
  const all = {
    "Pulumi.yaml": "name: ha-cluster\n",
    "state.json": JSON.stringify({ deployment: { resources: state, pending_operations: pending } }),
    pulumi: "#!/bin/sh\nexec /bin/cat state.json\n",
    ssh: "#!/bin/sh\necho subsystem request failed >&2\n",
    ...files,
  };
  for (const [name, content] of Object.entries(all)) writeFileSync(join(folder, name), content, { mode: 0o755 });
}

async function mockEngine(
  { config, isPreview, plainKeys = [], onResource }: Scenario,
  outcome: Outcome<unknown>,
): Promise<void> {
  const mocks: pulumi.runtime.Mocks = {
    newResource: (resource) => {
      const { type, name } = resource;
      if (type !== "pulumi:pulumi:Stack") outcome.resources.push(name);
      return { id: `id-of-${name}`, state: { ...(resource.inputs as object), ...onResource?.(resource) } };
    },
    call: ({ token, inputs }) => answerInvoke(token, inputs as Record<string, unknown>),
  };
  await pulumi.runtime.setMocks(mocks, "ha-cluster", "dev", isPreview ?? false, "organization");
  const entries = Object.entries(config).map(([key, value]): [string, string] => [
    `ha-cluster:${key}`,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  const secretKeys = Object.keys(config).filter((key) => !plainKeys.includes(key));
  pulumi.runtime.setAllConfig(
    Object.fromEntries(entries),
    secretKeys.map((key) => `ha-cluster:${key}`),
  );
  mock.method(pulumi.log, "info", () => Promise.resolve());
  mock.method(pulumi.log, "warn", (message: string) => Promise.resolve(void outcome.warnings.push(message)));
}

function blockConnectionsExceptTo(port: number): void {
  const connect = Reflect.get(Socket.prototype, "connect") as (...args: unknown[]) => Socket;
  mock.method(Socket.prototype, "connect", function (this: Socket, ...args: unknown[]) {
    const [target] = args.flat() as TcpNetConnectOpts[];
    const isAllowed = target?.host === "127.0.0.1" && String(target.port) === String(port);
    return isAllowed ? connect.apply(this, args) : this.destroy(new Error("unreachable"));
  });
}

/** Starts a mock of the OpenStack API on loopback. */
export async function startCloudApi(
  { roles = ["member"], serverDescription, portSecurity }: Omit<Scenario, "config">,
  requests: string[],
) {
  const answer = async (method: string, url: string, body: string): Promise<[status: number, body: unknown]> => {
    if (url === "/v3/auth/tokens") {
      const catalog = ["compute", "network"].map((type) => ({
        type,
        endpoints: [{ interface: "public", url: `http://127.0.0.1:${port}/${type}` }],
      }));
      return [201, { token: { catalog, project: { id: "p" }, roles: roles.map((name) => ({ name })) } }];
    }
    const [, service = "", path = ""] = /^\/(\w+)\/([^?]*)/.exec(url) ?? [];
    requests.push(`${method} ${path}`);
    if (method === "POST" && path === "v2.0/ports") {
      const [group] = (JSON.parse(body) as { port: { security_groups: string[] } }).port.security_groups;
      return body.includes(FOREIGN_ADDRESS)
        ? [409, { message: "IP address already allocated" }]
        : [404, { message: `Security group ${group!} does not exist` }];
    }
    if (method !== "GET") return [403, { message: "disallowed by policy" }];
    if (path === "limits" || path.startsWith("v2.0/quotas/")) return [200, await session.read(service, path)];
    if (path === "v2.0/networks") return [200, { networks: [{ port_security_enabled: portSecurity }] }];
    const server = { id: path.split("/")[1], description: serverDescription };
    const externalPort = { network_id: "id-of-external", fixed_ips: [], allowed_address_pairs: [] };
    const subnets = ["203.0.113.0/24", "2001:db8:45::/48"].map((cidr) => ({ id: cidr, cidr }));
    return [200, { server, servers: [], port: externalPort, ports: [], subnets }];
  };
  const server = createServer((request, response) => {
    void text(request)
      .then((body) => answer(request.method!, request.url!, body))
      .then(([status, body]) => response.writeHead(status, { "X-Subject-Token": "t" }).end(JSON.stringify(body)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { server, port };
}
