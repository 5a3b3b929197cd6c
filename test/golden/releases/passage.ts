import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../clients/lab/paths";
import { until } from "../../../clients/poll";
import type { Plan } from "../../../core/plan/plan";
import { loadBalancerFiles } from "../../../core/render/files";
import { plant } from "../installFiles";
import type { Daemon } from "./daemon";
import type { Tree } from "./tree";

export const VIP = "203.0.113.100";
export const VIP6 = "[2001:db8:45:67bb::1]";

/** As a server behind haproxy hears it. */
export interface Asked {
  /** Method, path and HTTP version, as in the first line of a request. */
  line: string;
  /** Names, in lower case, and values; one for each line of them. */
  headers: [name: string, value: string][];
}

/** Starts what stands behind haproxy; `enter` makes a command of a shell script, run in haproxy's network. */
export type Serve = (tree: Tree, enter: (script: string) => string[]) => ChildProcess[];

/** Servers that answer with what they were asked; see server.ts. */
export function echoes(planned: Plan): Serve {
  const servers = serversOf(planned).map(({ address, port }) => `${address}=${port}`);
  const script = `cd ${ROOT} && exec ${process.execPath} --import tsx ${join(__dirname, "server.ts")} ${servers.join(" ")}`;
  return (_, enter) => {
    const [file, ...args] = enter(script);
    return [spawn(file!, args, { stdio: ["ignore", "inherit", "inherit"] })];
  };
}

/** haproxy on the rendered file of lb-dc1, alone in a network with its clients and servers. */
export class Passage {
  private constructor(
    private readonly tree: Tree,
    private readonly haproxy: Daemon,
    private readonly others: ChildProcess[],
  ) {}

  /** @param root file system of a release, with its haproxy */
  static async open(planned: Plan, root: string, serve = echoes(planned)): Promise<Passage> {
    const node = balancerOf(planned);
    const tree = plant(loadBalancerFiles(planned, node), root);
    mkdirSync(tree.locate("/run/haproxy"), { recursive: true });
    const servers = serversOf(planned).map(({ address }) => address);
    const haproxy = tree.start(
      "haproxy -db -f /etc/haproxy/haproxy.cfg",
      ...[VIP, VIP6.slice(1, -1), node.internal, ...new Set(servers)].map((address) => `ip addr add ${address} dev lo`),
      // So that the first of its checks finds them.
      `while [ $(ss -Hltn | wc -l) -lt ${servers.length} ]; do sleep 0.1; done`,
    );
    // Before, the program is still in our own network.
    await until(
      "a network of its own",
      () => Promise.resolve(haproxy.ask("ip -o addr show dev lo")),
      (shown) => servers.every((address) => shown.includes(` ${address}/`)),
    );
    const passage = new Passage(
      tree,
      haproxy,
      serve(tree, (script) => ["nsenter", `--target=${haproxy.pid}`, "--net", "--mount", "sh", "-ec", script]),
    );
    const { port } = node.haproxy.frontends[0]!.binds[0]!;
    await until(
      "haproxy to answer",
      () => Promise.resolve(passage.curl(`http://${VIP}:${port}/`)),
      (answer) => answer !== "",
    ).catch(async (error: unknown) => {
      await passage.close();
      throw new Error(`haproxy said:\n${haproxy.said}`, { cause: error });
    });
    return passage;
  }

  /** The answer with its head; `options` as on a command line. */
  curl(url: string, options = ""): string {
    return this.haproxy.ask(`curl -gksi --max-time 5 ${options} '${url}' || :`).replaceAll("\r", "");
  }

  /** What a command prints where the clients are. */
  inside(command: string): string {
    return this.haproxy.ask(command);
  }

  /** Opens connections to a port on which the client never says a word, until the end; each that is closed is opened again. */
  async hold(count: number, from: string, to: string, port: number): Promise<void> {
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
    this.others.push(client);
    await once(client.stdout, "data");
  }

  /** What a server was asked, when a client asked this. */
  heard(url: string, options = ""): Asked {
    return JSON.parse(this.curl(url, options).split("\n\n")[1]!) as Asked;
  }

  /** What haproxy last found of each server of the service web, for example `L7OK/200`; its management guide, `check_status`. */
  verdicts(): Promise<string[]> {
    const shown = (): string[] => this.statistics("web", "check_status", "check_code");
    return until(
      "haproxy's checks",
      () => Promise.resolve(shown()),
      (all) => all.length > 0 && all.every((each) => /^L[0-9A-Z]+\//.test(each)),
    );
  }

  /** For each server of a backend, these columns of haproxy's statistics, joined by a slash. */
  statistics(backend: string, ...columns: string[]): string[] {
    const ask = join(ROOT, "core", "scripts", "push", "ask.sh");
    const [names, ...servers] = this.haproxy
      .ask(`sh ${ask} unix ${this.tree.locate("/run/haproxy/admin.sock")} 'show stat -1 4 -1'`)
      .trim()
      .split("\n")
      .map((line) => line.split(","));
    return servers
      .filter(([name]) => name === backend)
      .map((server) => columns.map((column) => server[names!.indexOf(column)]).join("/"));
  }

  async close(): Promise<void> {
    await this.haproxy.end();
    for (const other of this.others) {
      if (other.exitCode !== null || other.signalCode !== null) continue;
      const ended = once(other, "exit");
      other.kill("SIGINT"); // gunicorn waits for nobody then
      await ended;
    }
    this.tree.remove();
  }
}

function balancerOf(planned: Plan): Plan["loadBalancers"][number] {
  return planned.loadBalancers.find(({ id }) => id === "lb-dc1")!;
}

/** Of the services in HTTP. */
function serversOf(planned: Plan): { address: string; port: number }[] {
  const all = balancerOf(planned).haproxy.backends.flatMap(({ mode, servers }) => (mode === "http" ? servers : []));
  // Backends may share servers.
  return [...new Map(all.map((server) => [`${server.address}:${server.port}`, server])).values()];
}
