import { until } from "../../../operate/poll";
import { plan } from "../../../plan/plan";
import { bundle } from "../../../render/bundle";
import { filesOf } from "../../../render/files";
import { DerivedSecrets } from "../../../secrets/derive";
import { storeSecretFiles } from "../../../tiers/store/files";
import { SAMPLES } from "../../support/samples";
import { assertDone } from "./databases";
import { bootInner } from "./inner";
import type { Machine } from "./machine";
import { renderedSpec } from "./rendered";
import type { Result } from "./shell";
import type { Site } from "./site";

const planWith = (redis: object) => plan(renderedSpec({ stores: { redis } }));
const { stores: NODES, loadBalancers, internal } = planWith({});

export const DERIVED = new DerivedSecrets("of the tests");
export const ALL = [0, 1, 2];

/** Three servers of Redis as the program renders them, by their order in a rollout, behind one haproxy on which clients run too. */
export class Redis {
  readonly servers: Machine[] = [];
  /** Of the stack file. */
  keys: object = {};
  version = 1;

  private constructor(
    private readonly site: Site,
    private readonly balancer: Machine,
  ) {}

  static async build(site: Site, keys: object = {}): Promise<Redis> {
    const redis = new Redis(site, await bootInner(site, loadBalancers[0]!, internal.vip, "redis."));
    redis.keys = keys;
    await Promise.all(ALL.map((at) => redis.make(at, `store${at}`)));
    await redis.servers[0]!.output("/opt/ha-cluster/store-founding.sh");
    for (const at of ALL) assertDone(await redis.push(at));
    return redis;
  }

  /** A fresh machine in this place, with its secrets. */
  async make(at: number, name: string): Promise<Machine> {
    const machine = (this.servers[at] = await this.site.boot(name, ["internal"]));
    await machine.output(
      `ip link set eth0 address 02:00:00:00:00:1${at} && ip addr add ${NODES[at]!.internal}/26 dev eth0`,
    );
    await this.pushSecrets(at);
    return machine;
  }

  push(at: number): Promise<Result> {
    const planned = planWith(this.keys);
    return this.servers[at]!.push("store", "files", bundle(filesOf(planned, planned.stores[at]!, SAMPLES)));
  }

  async pushSecrets(at: number): Promise<void> {
    const files = storeSecretFiles("redis", {
      storePassword: (name, whose) => DERIVED.storePassword(name, whose, this.version),
    });
    assertDone(await this.servers[at]!.push("store", "secrets", bundle(files)));
  }

  /** A shell's command with an application's variables. */
  readonly client = (script: string, version = this.version): Promise<string> =>
    this.balancer.output(
      `export REDIS_HOST=${internal.vip} REDIS_PORT=6379 REDIS_PASSWORD=${DERIVED.storePassword("redis", "clients", version)}\n${script}`,
    );

  ask(words: string, version = this.version): Promise<string> {
    return this.client(`REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h $REDIS_HOST ${words} 2>&1 || :`, version);
  }

  /** What an application may not. */
  async tell(server: Machine, words: string): Promise<void> {
    const script = "set -a; . /etc/ha-cluster/store; /opt/ha-cluster/redis-configure.sh tell_server";
    assertDone(await server.run(script, `${words}\n`));
  }

  /** Waits until these serve, and haproxy has one of them up. @returns that one's place */
  async writer(serving = this.servers): Promise<number> {
    const look = async (): Promise<string> => {
      const lacks = await Promise.all(serving.map((each) => each.patch("store", "serves")));
      const up = `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat -1 4 -1' | awk -F , '$18 == "UP" { print $2 }'`;
      return lacks.map(({ text }) => text).join("") + (await this.balancer.output(up));
    };
    const names = NODES.map(({ hostname }) => hostname);
    return names.indexOf(
      await until("one writer, and two replicas", look, (said) => names.includes(said), { seconds: 120, every: 500 }),
    );
  }
}
