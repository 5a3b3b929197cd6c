import { posix } from "node:path";
import { splitConfigLines } from "../base/configLine.ts";
import { type HaproxySection, parseHaproxy } from "../tiers/balancer/parseHaproxy.ts";
import { parseKeepalived } from "../tiers/balancer/parseKeepalived.ts";
import { type Bind, DATABASE_FRONTEND } from "../tiers/balancer/plan/haproxy.ts";
import type { VirtualAddress } from "../tiers/balancer/plan/vrrp.ts";
import type { DatabaseTlsLevel } from "../tiers/database/tls.ts";
import { NFS_EXPORT_FILE, SHARED_MOUNT_UNIT_FILE } from "../tiers/app/render/sharedFolders.ts";
import type { InterfaceStanza } from "../push/render/network.ts";
import type { DeployedMachine } from "./inventory.ts";
import { parseBundle } from "../push/render/bundle.ts";
import { HAPROXY_CONFIG_PATH, KEEPALIVED_CONFIG_PATH, OWN_CONFIG_MARKER_PATH } from "../hosts/ownConfigFiles.ts";
import { PINNED_PACKAGES_PATH, SYSCTL_FILE } from "../base/file.ts";

export const APP_ENV_FILE = "/etc/ha-cluster/app.env";
export const FIREWALL_FILE = "/etc/nftables.conf";

export interface DeployedBackend {
  name: string;
  servers: (Bind & { name: string })[];
}

export interface DeployedVrrpInstance {
  name: string;
  routerId: number;
  addresses: string[];
  transport: "unicast" | "multicast";
  sourceIp: string;
  peers: string[];
  version: number;
  advertInterval: number;
  authentication: boolean;
  hasUnicastTtl: boolean;
}

/**
 * Reads facts back from the files that core/push/render/ produced for one server, in this release or an earlier one. A file
 * that the server does not have yields no facts.
 */
export class ServerFiles {
  private readonly files: readonly { path: string; text: string }[];

  constructor(files: readonly { path: string; text: string }[]) {
    this.files = files;
  }

  has(path: string): boolean {
    return this.files.some((file) => file.path === path);
  }

  /** The entries of a file that lists one per line. */
  readList(path: string): string[] {
    return this.read(path).split("\n").filter(Boolean);
  }

  /** The values of a file with `KEY=VALUE` lines, without their quotes. */
  readSettings(path: string): Partial<Record<string, string>> {
    return Object.fromEntries(this.match(path, /^(\w+)=(["']?)(.*)\2$/gm).map(([key, , value]) => [key!, value]));
  }

  /** A setting of a database or store server, whose settings file is named after its software. */
  findSetting(key: string): string | undefined {
    const candidates = this.files.filter(({ path }) => /^\/etc\/ha-cluster\/[^/]+$/.test(path));
    return candidates.map(({ path }) => this.readSettings(path)[key]).find((value) => value !== undefined);
  }

  readJson(path: string): unknown {
    return this.has(path) ? JSON.parse(this.read(path)) : undefined;
  }

  /** The static addresses. The internal one is last. */
  get addresses(): InterfaceStanza[] {
    return this.match("/etc/ha-cluster/addresses", /^(\S+) (\S+)\/(\d+) (?:-|(\S+))$/gm).map(
      ([device, address, length, gateway]) => ({
        device: device!,
        address: address!,
        prefixLength: Number(length),
        gateway,
      }),
    );
  }

  listPortAddresses(port: "external" | "internal"): string[] {
    const all = this.addresses.map(({ address }) => address);
    return port === "external" ? all.slice(0, -1) : all.slice(-1);
  }

  /** A load balancer's external addresses, even on an existing host that configures them itself. */
  get externalAddresses(): string[] {
    return this.match("/etc/ha-cluster/networks", /^external-ipv[46] (\S+) /gm).flat();
  }

  /** All VIPs of a load balancer, including the internal one. */
  get vips(): VirtualAddress[] {
    return this.match("/etc/ha-cluster/vips", /^(\S+) (\S+)\/(\d+)$/gm).map(([device, address, length]) => ({
      interface: device!,
      address: address!,
      prefixLength: Number(length),
    }));
  }

  get vipAddresses(): string[] {
    return this.vips.map(({ address }) => address);
  }

  get listeners(): Bind[] {
    return this.match("/etc/ha-cluster/listeners", /^(\S+) (\d+)/gm).map(([address, port]) =>
      toEndpoint(address, port)!,
    );
  }

  /** The sysctl values by name. A name may contain wildcards. */
  get sysctls(): [name: string, value: string][] {
    return this.match(SYSCTL_FILE, /^(\S+) = (\S+)/gm) as [string, string][];
  }

  /** The pinned versions, by package name. */
  get pinnedPackages(): Partial<Record<string, string>> {
    return Object.fromEntries(this.match(PINNED_PACKAGES_PATH, /^(\S+) (.+)$/gm) as [string, string][]);
  }

  allowsTrafficFrom(address: string): boolean {
    return this.read(FIREWALL_FILE)
      .split(/[\s,]+/)
      .includes(address);
  }

  /** Whether the load balancer runs the operator's own haproxy.cfg and keepalived.conf. */
  get usesOwnConfig(): boolean {
    return this.has(OWN_CONFIG_MARKER_PATH);
  }

  get haproxy(): HaproxySection[] {
    return parseHaproxy(splitConfigLines(HAPROXY_CONFIG_PATH, this.read(HAPROXY_CONFIG_PATH)));
  }

  get backends(): DeployedBackend[] {
    return this.match(HAPROXY_CONFIG_PATH, /^backend (\S+)\n((?: .*\n)*)/gm).map(([name, body]) => ({
      name: name!,
      servers: [...body!.matchAll(/^ +server (\S+) (\S+):(\d+)/gm)].map(([, server, address, port]) => ({
        name: server!,
        ...toEndpoint(address, port)!,
      })),
    }));
  }

  /** The listeners with TLS, as `ADDRESS:PORT`, and the paths of their certificates with the default one first. */
  get tlsListeners(): { endpoint: string; certificates: string[] }[] {
    return this.match(HAPROXY_CONFIG_PATH, /^\s*bind (\S+)(.* crt .*)/gm).map(([endpoint, options]) => ({
      endpoint: endpoint!,
      certificates: [...options!.matchAll(/ crt(-list)? (\S+)/g)].flatMap(([, isList, path]) =>
        isList ? this.readList(path!) : path!,
      ),
    }));
  }

  get vrrpInstances(): DeployedVrrpInstance[] {
    const statements = parseKeepalived(splitConfigLines(KEEPALIVED_CONFIG_PATH, this.read(KEEPALIVED_CONFIG_PATH)));
    return statements
      .filter(({ words }) => words[0] === "vrrp_instance")
      .map(({ words: [, name], children }) => {
        const find = (keyword: string) => children.find(({ words }) => words[0] === keyword);
        const listAddresses = (keyword: string) =>
          find(keyword)?.children.map(({ words }) => words[0]!.split("/")[0]!) ?? [];
        return {
          name: name!,
          routerId: Number(find("virtual_router_id")?.words[1]),
          addresses: listAddresses("virtual_ipaddress"),
          transport: find("unicast_peer") ? "unicast" : "multicast",
          sourceIp: (find("unicast_src_ip") ?? find("mcast_src_ip"))?.words[1] ?? "",
          peers: listAddresses("unicast_peer"),
          version: Number(find("version")?.words[1]),
          advertInterval: Number(find("advert_int")?.words[1]),
          authentication: find("include") !== undefined,
          hasUnicastTtl: find("unicast_ttl") !== undefined,
        };
      });
  }

  /** Where a load balancer accepts the connections for the database's writer. */
  get databaseListener(): Bind | undefined {
    const pattern = new RegExp(`^frontend ${DATABASE_FRONTEND}\\n(?: .*\\n)*? +bind (\\S+):(\\d+)`, "gm");
    const [address, port] = this.match(HAPROXY_CONFIG_PATH, pattern)[0] ?? [];
    return toEndpoint(address, port);
  }

  /** The TLS level of a database node or a witness. */
  get databaseTlsLevel(): DatabaseTlsLevel {
    return (this.findSetting("TLS") ?? "none") as DatabaseTlsLevel;
  }

  /** Where the application listens, and where it reaches the database. */
  get appEndpoints(): Partial<Record<"listener" | "database" | "databaseReader", Bind>> {
    const env = this.readSettings(APP_ENV_FILE);
    return {
      listener: toEndpoint(env["LISTEN_ADDRESS"], env["LISTEN_PORT"]),
      database: toEndpoint(env["DATABASE_HOST"], env["DATABASE_PORT"]),
      databaseReader: toEndpoint(env["DATABASE_HOST"], env["DATABASE_READ_PORT"]),
    };
  }

  /** The ports on which the application answers: its own, and those that the firewall redirects to it. */
  get appPorts(): number[] {
    const port = this.appEndpoints.listener?.port;
    const redirects = this.match(FIREWALL_FILE, /tcp dport (\d+) redirect to :(\d+)/g);
    return port === undefined
      ? []
      : [port, ...redirects.filter(([, to]) => Number(to) === port).map(([from]) => Number(from))];
  }

  /** The NFS path that an application server mounts for its shared folders. */
  get sharedMountSource(): string | undefined {
    const { EXPORT: share, FOLDER: folder } = this.readSettings(NFS_EXPORT_FILE);
    return share === undefined ? this.readSettings(SHARED_MOUNT_UNIT_FILE)["What"] : posix.join(share, folder!);
  }

  /** `storage.nfs`, on an application server that has shared folders there. */
  get nfsExport(): string | undefined {
    return this.readSettings(NFS_EXPORT_FILE)["EXPORT"];
  }

  get appRuntime(): string | undefined {
    return this.match("/etc/systemd/system/app.service", /^Description=Application \((.*)\)$/gm)[0]?.[0];
  }

  /**
   * Returns GROUP from an application server's ID: GROUP-DATACENTER-NUMBER, or GROUP-HOSTNAME for an existing host.
   * Every part may contain hyphens.
   */
  getAppGroup(id: string): string {
    const { SERVER_NAME: host, DATACENTER: datacenter = "" } = this.readSettings(APP_ENV_FILE);
    if (host !== undefined && id.endsWith(`-${host}`)) return id.slice(0, -host.length - 1);
    return id.replace(new RegExp(`(-${datacenter})?-\\d+$`), "");
  }

  private read(path: string): string {
    return this.files.find((file) => file.path === path)?.text ?? "";
  }

  /** The captured groups of each match. */
  private match(path: string, pattern: RegExp): string[][] {
    return [...this.read(path).matchAll(pattern)].map(([, ...groups]) => groups);
  }
}

/** The configuration files of one push. */
export class ServerConfig extends ServerFiles {
  readonly bundle: string;

  /** @param bundle the files as one text, to compare or to store */
  constructor(bundle: string) {
    super(parseBundle(bundle));
    this.bundle = bundle;
  }
}

function toEndpoint(address: string | undefined, port: string | undefined): Bind | undefined {
  return address && port ? { address, port: Number(port) } : undefined;
}

export function getAppGroupName({ id, files }: Pick<DeployedMachine, "id" | "files">): string {
  return new ServerFiles(files).getAppGroup(id);
}

/** The files that were deployed to a machine, or to any of several. */
export function filesOf(...machines: readonly { files: readonly { path: string; text: string }[] }[]): ServerFiles {
  return new ServerFiles(machines.flatMap(({ files }) => files));
}
