import { readFileSync, writeFileSync } from "node:fs";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { stringify } from "yaml";
import { LAB_PASSPHRASE, ROOT } from "../../../../dev/harness/lab/paths.ts";
import { StackFile } from "../../../../dev/harness/stackFile.ts";
import { exec, type ExecResult } from "../../../../clients/process/exec.ts";
import { Stack } from "../../../../clients/pulumi/stack.ts";
import { STATS_PASSWORD } from "../../../support/handwrittenConfigs.ts";
import { INTERNAL_VIP, lab } from "../support.ts";
import { CERTIFICATE, JUMP_ONLY_HOST, HOSTS, PRIVATE_KEY, USER, VIP, VRRP_PASSWORD, APP_HOST } from "./hosts.ts";

export const NAME = "existing";

/** The stack for the existing hosts, before and after the IPv6 rollout. */
export interface ExistingStack {
  ipv4: Stack;
  ipv6: Stack;
  /** The values that no output may contain. A private key is represented by a line from its middle. */
  secrets: string[];
}

/**
 * Writes the stack file as an operator would: plain values as in docs/examples/Pulumi.existing.yaml, and secrets with
 * `pulumi config set --secret`.
 *
 * @param folder where to store the stack file and the state
 * @param keyFile private key that logs in to the hosts
 */
export async function openExistingHostsStack(folder: string, keyFile: string): Promise<ExistingStack> {
  const path = join(folder, `Pulumi.${NAME}.yaml`);
  writeFileSync(path, stringify({ config: addNamespace(await buildPlainConfig()) }), { mode: 0o600 });
  // OS_CLOUD is not set, because a stack of existing hosts uses no cloud API.
  const options = { name: NAME, state: folder, passphrase: LAB_PASSPHRASE };
  const ipv4 = await Stack.open({ ...options, configFile: path });
  const secrets = {
    rootSecret: randomBytes(33).toString("base64"),
    "machines.privateKey": readFileSync(keyFile, "utf8"),
    "vrrp.password": VRRP_PASSWORD,
    "certificates.www.privateKey": PRIVATE_KEY,
  };
  for (const [key, value] of Object.entries(secrets)) {
    const keyArgs = ["--path", `ha-cluster:${key}`, "--stack", NAME, "--config-file", path];
    await ipv4.runOrThrow(["config", "set", "--secret", ...keyArgs], { input: value });
  }
  const middle = (key: string): string => key.trim().split("\n")[2] ?? key;
  return {
    ipv4,
    ipv6: await Stack.openExisting({ ...options, configFile: withIpv6(path).write(join(folder, "ipv6.yaml")) }),
    secrets: [...Object.values(secrets).map(middle), STATS_PASSWORD],
  };
}

/** Sets `machines.acceptLostRules` in both stack files. */
export function acceptLostRules({ ipv4, ipv6 }: ExistingStack, digests: string[]): void {
  for (const { options } of [ipv4, ipv6])
    StackFile.read(options.configFile!).set("machines.acceptLostRules", digests).write(options.configFile!);
}

/** Adds the IPv6 keys from docs/roll-out-ipv6.md. */
function withIpv6(path: string): StackFile {
  const file = StackFile.read(path)
    .set("external.ipv6", { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" })
    .set("external.vipRanges", ["203.0.113.240/29", "2001:db8:46:67bb::/64"])
    .set("vips.www.ipv6", VIP.ipv6);
  for (const { datacenter, external } of HOSTS) {
    file.set(`machines.loadBalancers.${datacenter}.external.ipv6`, external.ipv6);
  }
  return file;
}

async function buildPlainConfig(): Promise<Record<string, unknown>> {
  const [first] = HOSTS as [(typeof HOSTS)[number]];
  const keys = await Promise.all(
    [...HOSTS, APP_HOST].map(({ name }) => lab.sshOrThrow(name, "cat /etc/ssh/ssh_host_ed25519_key.pub")),
  );
  const hostKeys = keys.map((line) => line.split(" ").slice(0, 2).join(" ").trim());
  const jump = { host: first.external.ipv4, user: USER, hostKey: hostKeys[0] };
  const { name, datacenter: zone, internal: address } = APP_HOST;
  const web = { datacenter: zone, internal: address, user: USER, hostKey: hostKeys.at(-1), jump };
  const hosts = HOSTS.map((host, index) => {
    const { name: hostname, datacenter, external, internal } = host;
    return [
      datacenter,
      {
        ...{ hostname, release: "debian-12", external: { ipv4: external.ipv4 }, internal },
        ...{ user: USER, hostKey: hostKeys[index] },
        ...(host === JUMP_ONLY_HOST && { address: internal, jump }),
      },
    ];
  });
  return {
    customer: "acme",
    datacenters: { dc1: {}, dc2: {}, dc3: {} },
    machines: { source: "existing", loadBalancers: Object.fromEntries(hosts) as unknown },
    external: { ipv4: { cidr: "203.0.113.192/26", gateway: "203.0.113.193" }, vipRanges: ["203.0.113.240/29"] },
    internal: { cidr: "198.51.100.128/25", vip: INTERNAL_VIP },
    vips: { www: { ipv4: VIP.ipv4 } },
    vrrp: { advertInterval: 1, routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
    services: { web: { vips: ["www"], http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/" } },
    appServers: {
      app: { port: 8080, addresses: HOSTS.map(({ internal }) => internal) },
      shop: { hosts: { [name]: web } },
    },
    certificates: { www: { certificate: CERTIFICATE } },
  };
}

function addNamespace(config: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(config).map(([key, value]) => [`ha-cluster:${key}`, value]));
}

/** Runs a `ha-cluster` subcommand on the stack. */
export function runCli(
  command: "preflight" | "verify" | "recover",
  { options }: Stack,
  ...args: string[]
): Promise<ExecResult> {
  const stack = ["--stack", NAME, "--config-file", options.configFile!];
  return exec(process.execPath, ["commands/bin.js", command, ...stack, ...args], {
    cwd: ROOT,
    env: {
      ...process.env,
      PULUMI_BACKEND_URL: `file://${options.state}`,
      PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE,
    },
  });
}
