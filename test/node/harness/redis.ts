import { assertDone } from "./databases";
import type { Machine } from "./machine";
import type { Site } from "./site";
import { StoreServers } from "./stores";

export class Redis extends StoreServers {
  static build(site: Site, keys: object = {}): Promise<Redis> {
    return new Redis(site, "redis", keys).build();
  }

  ask(words: string, version = this.version): Promise<string> {
    return this.client(`REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h $REDIS_HOST ${words} 2>&1 || :`, version);
  }

  /** Runs an administrative command that the application's account is not allowed to run. */
  async tell(server: Machine, words: string): Promise<void> {
    const script = "set -a; . /etc/ha-cluster/store; /opt/ha-cluster/redis-configure.sh tell_server";
    assertDone(await server.run(script, `${words}\n`));
  }
}
