import { existsSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { securePorts } from "./cloud-ports";
import { tellLastWords } from "./failureLogs";
import { Machine, killMachine } from "./machine";
import { may, must } from "./shell";

/** The parent directory of all sites. /tmp is avoided because it may be a tmpfs. */
const PLACE = "/var/tmp";
const PREFIX = "ha-cluster-node-test-";

/** The documentation ranges (RFC 5737, RFC 3849) that test machines use. Their traffic must not leave the host. */
const RANGES = ["198.51.100.192/26", "203.0.113.32/27"];

/** An unassigned protocol number (ip-route(8)) that tags the sites' routes. The last site to close removes them. */
const ROUTES_MARK = "188";

/** Each systemd uses several inotify instances. Once the default 128 are used up, a booting machine hangs silently. */
const INOTIFY = "/proc/sys/fs/inotify/max_user_instances";
const INOTIFY_INSTANCES = 1024;

/** Each network of a site is a bridge, in a separate namespace with no link to the host. */
export type Network = "external" | "internal";

const open = new Set<Site>();
// Benchmarks also use sites, and registering a test hook would start the test runner in them.
if (process.env["NODE_TEST_CONTEXT"]) tellLastWords(() => [...open].flatMap((site) => site.machines));

/** A few machines on an external and an internal network. */
export class Site {
  readonly machines: Machine[] = [];
  /** For machines booted from now on: an OS release, or the root directory of a bare image. Defaults to Debian 12. */
  image = process.env["HA_CLUSTER_IMAGE"];
  private constructor(
    /** The prefix of the site's namespace names. */
    readonly name: string,
    readonly directory: string,
    private readonly cloud: boolean,
  ) {}

  /** @param cloud whether to simulate a cloud's port security; see cloud-ports.ts */
  static open({ cloud = false } = {}): Site {
    clearLeftovers();
    const directory = mkdtempSync(join(PLACE, `${PREFIX}${process.pid}-`));
    const site = new Site(`hant${process.pid}`, directory, cloud);
    open.add(site);
    process.once("exit", () => site.close());
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => process.exit(1));
    for (const range of RANGES) {
      // Another site may be adding it at this very moment.
      may("ip", "route", "add", "unreachable", range, "proto", ROUTES_MARK);
      if (must("ip", "route", "show", "exact", range).trim() === "")
        throw new Error(`cannot add the unreachable route that keeps traffic for ${range} on this host`);
    }
    if (Number(readFileSync(INOTIFY, "utf8")) < INOTIFY_INSTANCES) writeFileSync(INOTIFY, `${INOTIFY_INSTANCES}`);
    must("ip", "netns", "add", site.switch);
    for (const bridge of ["external", "internal"]) {
      must("ip", "-n", site.switch, "link", "add", bridge, "type", "bridge");
      must("ip", "-n", site.switch, "link", "set", bridge, "up");
    }
    return site;
  }

  /** Namespace of the bridges. */
  get switch(): string {
    return `${this.name}-switch`;
  }

  /** Creates a namespace with one interface per network: eth0, eth1, … */
  addNamespace(name: string, legs: Network[]): string {
    const namespace = `${this.name}-${name}`;
    must("ip", "netns", "add", namespace);
    must("ip", "-n", namespace, "link", "set", "lo", "up");
    legs.forEach((network, index) => {
      const port = `${name}-${index}`;
      must(
        ...["ip", "link", "add", "name", `eth${index}`, "netns", namespace],
        ...["type", "veth", "peer", "name", port, "netns", this.switch],
      );
      must("ip", "-n", this.switch, "link", "set", port, "master", network, "up");
      must("ip", "-n", namespace, "link", "set", `eth${index}`, "up");
    });
    if (this.cloud) securePorts(this, name, legs);
    return namespace;
  }

  async boot(name: string, legs: Network[], enabled: string[] = []): Promise<Machine> {
    const devices = legs.map((_, index) => `eth${index}`);
    const machine = new Machine(name, this.addNamespace(name, legs), devices, join(this.directory, name));
    this.machines.push(machine);
    await machine.boot(enabled, this.image);
    return machine;
  }

  close(): void {
    open.delete(this);
    for (const machine of this.machines) machine.kill();
    clear(this.directory, this.name);
    if (sites().length === 0) may("ip", "route", "flush", "proto", ROUTES_MARK);
  }
}

/** The folders of all sites on this host. */
function sites(): string[] {
  return readdirSync(PLACE).filter((entry) => entry.startsWith(PREFIX));
}

/** Removes the sites of test processes that were killed. */
function clearLeftovers(): void {
  for (const entry of sites()) {
    const pid = entry.slice(PREFIX.length).split("-")[0]!;
    if (existsSync(`/proc/${pid}`)) continue;
    const claimed = join(PLACE, `cleared-${entry}`);
    try {
      for (const machine of readdirSync(join(PLACE, entry))) killMachine(join(PLACE, entry, machine));
      // Another test process may be cleaning up too. Renaming claims the folder, and its mounts move with it.
      renameSync(join(PLACE, entry), claimed);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      continue;
    }
    clear(claimed, `hant${pid}`);
  }
}

function clear(directory: string, name: string): void {
  const mounts = readFileSync("/proc/self/mounts", "utf8").split("\n");
  for (const mount of mounts.map((line) => line.split(" ")[1] ?? "")) {
    if (mount.startsWith(`${directory}/`)) must("umount", "--lazy", mount);
  }
  rmSync(directory, { recursive: true, force: true });
  for (const line of must("ip", "netns", "list").split("\n")) {
    const namespace = line.split(" ")[0]!;
    if (namespace.startsWith(`${name}-`)) may("ip", "netns", "del", namespace);
  }
}
