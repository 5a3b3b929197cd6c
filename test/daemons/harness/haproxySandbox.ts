import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { isDnsName } from "../../../core/config/addresses.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { installFiles } from "../installFiles.ts";
import type { Daemon } from "./daemon.ts";
import type { OverlayRoot } from "./overlayRoot.ts";

export const VIP = "203.0.113.100";
export const VIP6 = "[2001:db8:45:67bb::1]";

/** A request as a backend server receives it. */
export interface ReceivedRequest {
  /** Method, path and HTTP version, as in the first line of a request. */
  line: string;
  /** One entry per header line, with the name in lowercase. */
  headers: [name: string, value: string][];
}

/** Starts the backend servers. `enter` wraps a shell script in a command that runs it in HAProxy's namespaces. */
export type StartBackends = (tree: OverlayRoot, enter: (script: string) => string[]) => ChildProcess[];

/** Backend servers that respond with the request they received; see server.ts. */
export function echoBackends(planned: Plan): StartBackends {
  const servers = listHttpServers(planned).map(({ address, port }) => `${address}=${port}`);
  const script = `cd ${ROOT} && exec ${process.execPath} ${join(import.meta.dirname, "server.ts")} ${servers.join(" ")}`;
  return (_, enter) => {
    const [file, ...args] = enter(script);
    return [spawn(file!, args, { stdio: ["ignore", "inherit", "inherit"] })];
  };
}

/** Runs HAProxy with the rendered configuration of lb-dc1, in an isolated network with its clients and backends. */
export class HaproxySandbox {
  readonly tree: OverlayRoot;
  private readonly haproxy: Daemon;
  private readonly childProcesses: ChildProcess[];

  private constructor(tree: OverlayRoot, haproxy: Daemon, childProcesses: ChildProcess[]) {
    this.tree = tree;
    this.haproxy = haproxy;
    this.childProcesses = childProcesses;
  }

  /** @param root the root file system of the OS release whose HAProxy is run */
  static async open(planned: Plan, root: string, startBackends = echoBackends(planned)): Promise<HaproxySandbox> {
    const node = findFirstBalancer(planned);
    const tree = installFiles(renderLoadBalancerFiles(planned, node), root);
    mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
    const servers = listHttpServers(planned).map(({ address }) => address);
    const haproxy = tree.start(
      "haproxy -db -f /etc/haproxy/haproxy.cfg",
      ...[VIP, VIP6.slice(1, -1), node.internal, ...new Set(servers)].map((address) => `ip addr add ${address} dev lo`),
      // Wait for the backends to listen, so that the first health checks pass.
      `while [ $(ss -Hltn | wc -l) -lt ${servers.length} ]; do sleep 0.1; done`,
    );
    // Until unshare has run, the process is still in the test's own network namespace.
    await until(
      "HAProxy's network namespace to be set up",
      () => Promise.resolve(haproxy.runInNetwork("ip -o addr show dev lo")),
      (shown) => servers.every((address) => shown.includes(` ${address}/`)),
    );
    const sandbox = new HaproxySandbox(
      tree,
      haproxy,
      startBackends(tree, (script) => ["nsenter", `--target=${haproxy.pid}`, "--net", "--mount", "sh", "-ec", script]),
    );
    const { port } = node.haproxy.frontends[0]!.binds[0]!;
    await until(
      "haproxy to answer",
      () => Promise.resolve(sandbox.curl(`http://${VIP}:${port}/`)),
      (answer) => answer !== "",
    ).catch(async (error: unknown) => {
      await sandbox.close();
      throw new Error(`haproxy output:\n${haproxy.output}`, { cause: error });
    });
    return sandbox;
  }

  /** Returns the response, including its headers. `options` are curl command-line options. */
  curl(url: string, options = ""): string {
    return this.haproxy.runInNetwork(`curl -gksi --max-time 5 ${options} '${url}' || :`).replaceAll("\r", "");
  }

  /** Runs a command in the sandbox's network and returns its stdout. */
  run(command: string): string {
    return this.haproxy.runInNetwork(command);
  }

  /** Keeps idle connections open until the sandbox closes, and reopens any that HAProxy drops. */
  async holdIdleConnections(count: number, from: string, to: string, port: number): Promise<void> {
    const script = `const [count, localAddress, host, port] = process.argv.slice(1);
      let opened = 0;
      const open = () => require("node:net")
        .connect({ host, port, localAddress }, () => ++opened === Number(count) && console.log("open"))
        .on("error", () => undefined)
        .on("close", () => setTimeout(open, 50));
      for (let each = 0; each < count; each++) open();`;
    const given = [String(count), from, to, String(port)];
    const enter = [`--net=/proc/${this.haproxy.pid}/ns/net`, process.execPath, "-e", script, ...given];
    const client = spawn("nsenter", enter, { stdio: ["ignore", "pipe", "inherit"] });
    this.childProcesses.push(client);
    await once(client.stdout, "data");
  }

  /** Sends a request, and returns it as the backend server received it. */
  echoRequest(url: string, options = ""): ReceivedRequest {
    return JSON.parse(this.curl(url, options).split("\n\n")[1]!) as ReceivedRequest;
  }

  /** Returns the last check result of each `web` server, such as `L7OK/200` (`check_status` in HAProxy's manual). */
  healthCheckResults(): Promise<string[]> {
    // A star means that the next check is running, which is half of the time for a server that doesn't answer.
    // HAProxy keeps the last status meanwhile, but resets its code to 0.
    const shown = (): string[] =>
      this.statistics("web", "check_status", "check_code").map((each) => each.replace("* ", ""));
    return until(
      "HAProxy to finish a health check of every server",
      () => Promise.resolve(shown()),
      (all) => all.length > 0 && all.every((each) => /^L[0-9A-Z]+\/(?!0)/.test(each)),
    );
  }

  /** For each server of a backend, these columns of haproxy's statistics, joined by a slash. */
  statistics(backend: string, ...columns: string[]): string[] {
    const ask = join(ROOT, "core/push/server/ask.sh");
    const [names, ...servers] = this.haproxy
      .runInNetwork(`sh ${ask} unix ${this.tree.hostPath("/run/haproxy/admin.sock")} 'show stat -1 4 -1'`)
      .trim()
      .split("\n")
      .map((line) => line.split(","));
    return servers
      .filter(([name]) => name === backend)
      .map((server) => columns.map((column) => server[names!.indexOf(column)]).join("/"));
  }

  async close(): Promise<void> {
    await this.haproxy.stop();
    for (const other of this.childProcesses) {
      if (other.exitCode !== null || other.signalCode !== null) continue;
      const ended = once(other, "exit");
      other.kill("SIGINT"); // on SIGINT, gunicorn exits without waiting for requests
      await ended;
    }
    this.tree.remove();
  }
}

function findFirstBalancer(planned: Plan): Plan["loadBalancers"][number] {
  return planned.loadBalancers.find(({ id }) => id === "lb-dc1")!;
}

/** Lists the servers of all HTTP backends that have an IP address. */
function listHttpServers(planned: Plan): { address: string; port: number }[] {
  const all = findFirstBalancer(planned).haproxy.backends.flatMap(({ mode, servers }) =>
    mode === "http" ? servers.filter(({ address }) => !isDnsName(address)) : [],
  );
  // Backends may share servers.
  return [...new Map(all.map((server) => [`${server.address}:${server.port}`, server])).values()];
}
