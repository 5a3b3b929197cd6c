import { existsSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { enablePortSecurity } from "./cloud-ports.ts";
import { attachLogsOnFailure } from "./failureLogs.ts";
import { OS_RELEASE } from "./image.ts";
import { Machine, killMachine } from "./machine.ts";
import { runIgnoringFailure, runSyncOrThrow } from "./shell.ts";

/** The parent directory of all sites. /tmp is avoided because it may be a tmpfs. */
const SITES_DIRECTORY = "/var/tmp";
const PREFIX = "ha-cluster-node-test-";

/**
 * The documentation ranges (RFC 5737, RFC 3849) that test machines use. Their traffic must not leave the host. The lab
 * allocates no floating IP in them.
 */
const TEST_RANGES = ["198.51.100.192/26", "203.0.113.32/27"];

/** An unassigned protocol number (ip-route(8)) that tags the sites' routes. The last site to close removes them. */
const ROUTE_PROTOCOL = "188";

/** Each systemd uses several inotify instances. Once the default 128 are used up, a booting machine hangs silently. */
const INOTIFY = "/proc/sys/fs/inotify/max_user_instances";
const INOTIFY_INSTANCES = 1024;

/** Each network of a site is a bridge, in a separate namespace with no link to the host. */
export type Network = "external" | "internal";

interface SiteOptions {
  /** Whether to simulate a cloud's port security; see cloud-ports.ts. */
  cloud?: boolean;
  image?: string;
  /** Whether each machine gets a disk that can hang. */
  hasOwnDisks?: boolean;
}

const open = new Set<Site>();
// Benchmarks also use sites, and registering a test hook would start the test runner in them.
if (process.env["NODE_TEST_CONTEXT"]) attachLogsOnFailure(() => [...open].flatMap((site) => site.machines));

/** A few machines on an external and an internal network. */
export class Site {
  readonly machines: Machine[] = [];
  private hasOwnDisks = false;
  /** The prefix of the site's namespace names. */
  readonly name: string;
  readonly directory: string;
  private readonly cloud: boolean;
  /** For machines booted from now on: an OS release, or the root directory of a bare image. */
  image: string;

  private constructor(name: string, directory: string, cloud: boolean, image: string) {
    this.name = name;
    this.directory = directory;
    this.cloud = cloud;
    this.image = image;
  }

  static open({ cloud = false, image = OS_RELEASE, hasOwnDisks = false }: SiteOptions = {}): Site {
    clearLeftovers();
    const directory = mkdtempSync(join(SITES_DIRECTORY, `${PREFIX}${process.pid}-`));
    const site = new Site(`hant${process.pid}`, directory, cloud, image);
    site.hasOwnDisks = hasOwnDisks;
    open.add(site);
    process.once("exit", () => site.close());
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => process.exit(1));
    for (const range of TEST_RANGES) {
      // Another site may be adding it at this very moment.
      runIgnoringFailure("ip", "route", "add", "unreachable", range, "proto", ROUTE_PROTOCOL);
      if (runSyncOrThrow("ip", "route", "show", "exact", range).trim() === "")
        throw new Error(`cannot add the unreachable route that keeps traffic for ${range} on this host`);
    }
    if (Number(readFileSync(INOTIFY, "utf8")) < INOTIFY_INSTANCES) writeFileSync(INOTIFY, `${INOTIFY_INSTANCES}`);
    runSyncOrThrow("ip", "netns", "add", site.switch);
    for (const bridge of ["external", "internal"]) {
      runSyncOrThrow("ip", "-n", site.switch, "link", "add", bridge, "type", "bridge");
      runSyncOrThrow("ip", "-n", site.switch, "link", "set", bridge, "up");
    }
    return site;
  }

  /** Namespace of the bridges. */
  get switch(): string {
    return `${this.name}-switch`;
  }

  /** Creates a namespace with one interface per network: eth0, eth1, … */
  addNamespace(name: string, networks: Network[]): string {
    const namespace = `${this.name}-${name}`;
    runSyncOrThrow("ip", "netns", "add", namespace);
    runSyncOrThrow("ip", "-n", namespace, "link", "set", "lo", "up");
    networks.forEach((network, index) => {
      const port = `${name}-${index}`;
      runSyncOrThrow(
        ...["ip", "link", "add", "name", `eth${index}`, "netns", namespace],
        ...["type", "veth", "peer", "name", port, "netns", this.switch],
      );
      runSyncOrThrow("ip", "-n", this.switch, "link", "set", port, "master", network, "up");
      runSyncOrThrow("ip", "-n", namespace, "link", "set", `eth${index}`, "up");
    });
    if (this.cloud) enablePortSecurity(this, name, networks);
    return namespace;
  }

  async boot(name: string, networks: Network[], enabled: string[] = []): Promise<Machine> {
    const devices = networks.map((_, index) => `eth${index}`);
    const machine = new Machine(name, this.addNamespace(name, networks), devices, join(this.directory, name));
    this.machines.push(machine);
    if (this.hasOwnDisks) machine.createOwnDisk();
    await machine.boot(enabled, this.image);
    return machine;
  }

  close(): void {
    open.delete(this);
    for (const machine of this.machines) machine.kill();
    removeSite(this.directory, this.name);
    if (listSiteFolders().length === 0) runIgnoringFailure("ip", "route", "flush", "proto", ROUTE_PROTOCOL);
  }
}

/** The folders of all sites on this host. */
function listSiteFolders(): string[] {
  return readdirSync(SITES_DIRECTORY).filter((entry) => entry.startsWith(PREFIX));
}

/** Removes the sites of test processes that were killed. */
function clearLeftovers(): void {
  for (const entry of listSiteFolders()) {
    const pid = entry.slice(PREFIX.length).split("-")[0]!;
    if (existsSync(`/proc/${pid}`)) continue;
    const claimed = join(SITES_DIRECTORY, `cleared-${entry}`);
    try {
      for (const machine of readdirSync(join(SITES_DIRECTORY, entry)))
        killMachine(join(SITES_DIRECTORY, entry, machine));
      // Another test process may be cleaning up too. Renaming claims the folder, and its mounts move with it.
      renameSync(join(SITES_DIRECTORY, entry), claimed);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      continue;
    }
    removeSite(claimed, `hant${pid}`);
  }
}

function removeSite(directory: string, name: string): void {
  const mounts = readFileSync("/proc/self/mounts", "utf8").split("\n");
  for (const mount of mounts.map((line) => line.split(" ")[1] ?? "")) {
    if (mount.startsWith(`${directory}/`)) runSyncOrThrow("umount", "--lazy", mount);
  }
  rmSync(directory, { recursive: true, force: true });
  for (const line of runSyncOrThrow("ip", "netns", "list").split("\n")) {
    const namespace = line.split(" ")[0]!;
    if (namespace.startsWith(`${name}-`)) runIgnoringFailure("ip", "netns", "del", namespace);
  }
}
