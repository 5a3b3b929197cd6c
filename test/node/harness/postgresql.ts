import { RenderedDatabases } from "./rendered-databases";
import type { Site } from "./site";

/** A PostgreSQL test cluster that Patroni manages. */
export class Postgres extends RenderedDatabases {
  static build(site: Site, keys: object = {}): Promise<Postgres> {
    return new Postgres(site, "postgresql", keys).found();
  }

  /** Runs a statement as the application. Returns its output or error message. */
  ask(statement: string, password = this.password, user = "$DATABASE_USER"): Promise<string> {
    const psql = `PGPASSWORD=$DATABASE_PASSWORD timeout 20 psql -XqtAw -h $DATABASE_HOST -U ${user} app`;
    return this.client(`${psql} -c "${statement}" 2>&1 || :`, password);
  }

  /** Runs a statement on one node as the postgres superuser. */
  sql(at: number, statement: string): Promise<string> {
    return this.servers[at]!.output(`cd / && runuser -u postgres -- psql -XqtA -c "${statement}"`);
  }

  protected override async lacks(serving: number[]): Promise<string> {
    return serving.length > 1 && (await this.synchronous(serving)) < 0 ? "no synchronous standby" : "";
  }

  /** Returns the index of the synchronous standby, or -1 if there is none. */
  async synchronous(among = [0, 1, 2]): Promise<number> {
    const ask = (at: number) => this.balancer.run(`/opt/ha-cluster/ask.sh http ${this.address(at)} 8008 /sync 1`);
    return among[(await Promise.all(among.map(ask))).findIndex(({ code }) => code === 0)] ?? -1;
  }
}
