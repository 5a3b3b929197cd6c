import { lookup } from "node:dns/promises";
import { existsSync, globSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { isIPv4 } from "node:net";
import { basename, dirname, join, resolve } from "node:path";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { type ConfigLine, splitConfigLines } from "../../../core/base/configLine.ts";
import { HAPROXY_CONFIG_PATH, KEEPALIVED_CONFIG_PATH } from "../../../core/hosts/ownConfigFiles.ts";
import { readScript } from "../../../core/push/readNodeFiles.ts";
import { type HostConfig, parseHostConfig } from "../../../program/hosts/takeover/hostConfig.ts";
import { readSshTimeout } from "../../../clients/ssh/sshTimeout.ts";

/** A hand-built load balancer, including its passwords. keepalived's includes are expanded in place. */
export interface FoundLoadBalancer extends HostConfig {
  hostname: string;
  login: { address: string; user: string; port: number };
  /** Absent if the host was read from local files. */
  facts?: {
    release: string;
    hostKey: string;
    addresses: { device: string; address: string }[];
    defaultRouteDevice: string;
    hasJumpHost: boolean;
  };
  /** The contents of the files in /etc/haproxy, by path. */
  files: Map<string, string>;
}

/** Reads a load balancer with the operator's own SSH configuration, which must already trust the host's key. */
export async function readLoadBalancerOverSsh(
  destination: string,
  keyFile: string,
  configFile?: string,
): Promise<FoundLoadBalancer> {
  const options = [
    "-i",
    keyFile,
    "-o",
    "IdentitiesOnly=yes",
    "-o",
    "BatchMode=yes",
    "-o",
    `ConnectTimeout=${readSshTimeout(20)}`,
  ];
  const args = [...(configFile === undefined ? [] : ["-F", configFile]), ...options, "--", destination];
  const input = ["describe-host.sh", "load-balancer-config.sh"]
    .map((name) => readScript(join(PACKAGE_ROOT, "core/hosts/on-demand", name)))
    .join("");
  const { code, stdout, stderr } = await exec("ssh", [...args, "sudo -n sh"], { input });
  const config = code === 0 ? parseHostConfig(stdout) : undefined;
  if (!config)
    throw new Error(
      `Cannot read ${destination}: ${stderr.trim()}\nCheck that this works without a prompt: ssh -i ${keyFile} ${destination} sudo -n true`,
    );
  const settings = await execOrThrow("ssh", ["-G", ...args]);
  const setting = (name: string) => new RegExp(`^${name} (.*)`, "m").exec(settings)?.[1];
  const records = (kind: string): string[][] =>
    stdout.split("\n").flatMap((line) => (line.startsWith(`${kind}\t`) ? [line.split("\t").slice(1)] : []));
  const first = (kind: string): string => records(kind)[0]?.[0] ?? "";
  const { address } = await lookup(setting("hostname")!);
  return {
    ...config,
    hostname: first("hostname"),
    login: { address, user: setting("user")!, port: Number(setting("port")) },
    facts: {
      release: first("release"),
      hostKey: first("host-key"),
      addresses: records("address").map(([device, own]) => ({ device: device!, address: own! })),
      defaultRouteDevice: first("default-device"),
      hasJumpHost: setting("proxy(?:jump|command)") !== undefined,
    },
    files: new Map(records("file").map(([path, data = ""]) => [path!, Buffer.from(data, "base64").toString()])),
  };
}

/** Reads a copy of a load balancer's files. `folder` has etc/haproxy and etc/keepalived, or the contents of both. */
export function readLoadBalancerFromFolder(destination: string, folder: string, hostname: string): FoundLoadBalancer {
  const [address = "", user = "root"] = destination.split("@").reverse();
  if (!isIPv4(address)) throw new Error(`With --files, give ${destination} as USER@ADDRESS, with its IPv4 address.`);
  const isTree = existsSync(join(folder, "etc"));
  const toLocal = (path: string) => join(folder, isTree ? path : path.replace(/^\/etc\/(haproxy|keepalived)/, ""));
  const readLines = (path: string): ConfigLine[] => {
    if (!existsSync(toLocal(path))) throw new Error(`${toLocal(path)} is missing. Copy ${path} from ${address}.`);
    return splitConfigLines(path, readFileSync(toLocal(path), "utf8").replace(/\n$/, ""));
  };
  const expandIncludes = (path: string, parents: string[]): ConfigLine[] =>
    readLines(path).flatMap((line) => {
      const [, pattern] = /^\s*include[rmwba]?\s+"?([\w./*-]+)"?\s*([#!].*)?$/.exec(line.text) ?? [];
      const directory = dirname(resolve(dirname(path), pattern ?? ""));
      if (pattern === undefined || !existsSync(toLocal(directory)) || parents.includes(path)) return [line];
      const names = globSync(basename(pattern), { cwd: toLocal(directory) });
      if (names.length === 0) return [line];
      return names.sort().flatMap((name) => expandIncludes(join(directory, name), [...parents, path]));
    });
  return {
    hostname,
    login: { address, user, port: 22 },
    haproxy: readLines(HAPROXY_CONFIG_PATH),
    keepalived: expandIncludes(KEEPALIVED_CONFIG_PATH, []),
    unmodifiedPackageFiles: [],
    files: new Map(
      readdirSync(toLocal("/etc/haproxy"), { recursive: true, encoding: "utf8" })
        .map((name) => `/etc/haproxy/${name}`)
        .filter((path) => lstatSync(toLocal(path)).isFile())
        .map((path) => [path, readFileSync(toLocal(path), "utf8")]),
    ),
  };
}
