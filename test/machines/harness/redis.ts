import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { StoreServers } from "./stores.ts";

export class RedisCluster extends StoreServers {
  static build(site: Site, keys: object = {}): Promise<RedisCluster> {
    return new RedisCluster(site, "redis", keys).build();
  }

  runCommand(command: string, version = this.version): Promise<string> {
    return this.runAsClient(`REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h $REDIS_HOST ${command} 2>&1 || :`, version);
  }

  /** Runs an administrative command that the application's account is not allowed to run. */
  async runAdminCommand(server: Machine, command: string): Promise<void> {
    const script = "set -a; . /etc/ha-cluster/store; /opt/ha-cluster/redis-configure.sh tell_server";
    assertDone(await server.run(script, `${command}\n`));
  }
}
