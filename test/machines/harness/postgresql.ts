import { TestDatabaseCluster } from "./rendered-databases.ts";
import type { Site } from "./site.ts";

/** A PostgreSQL test cluster that Patroni manages. */
export class PostgresCluster extends TestDatabaseCluster {
  static build(site: Site, keys: object = {}): Promise<PostgresCluster> {
    return new PostgresCluster(site, "postgresql", keys).bootstrap();
  }

  /** Runs a statement as the application. Returns its output or error message. */
  query(statement: string, password = this.password, user = "$DATABASE_USER"): Promise<string> {
    const psql = `PGPASSWORD=$DATABASE_PASSWORD timeout 20 psql -XqtAw -h $DATABASE_HOST -U ${user} app`;
    return this.runAsClient(`${psql} -c "${statement}" 2>&1 || :`, password);
  }

  /** Runs a statement on one node as the postgres superuser. */
  sql(at: number, statement: string): Promise<string> {
    return this.servers[at]!.output(`cd / && runuser -u postgres -- psql -XqtA -c "${statement}"`);
  }

  protected override async findHealthProblem(serving: number[]): Promise<string> {
    return serving.length > 1 && (await this.findSynchronousStandby(serving)) < 0 ? "no synchronous standby" : "";
  }

  /** Returns the index of the synchronous standby, or -1 if there is none. */
  async findSynchronousStandby(among = [0, 1, 2]): Promise<number> {
    const query = (at: number) => this.balancer.run(`/opt/ha-cluster/ask.sh http ${this.address(at)} 8008 /sync 1`);
    return among[(await Promise.all(among.map(query))).findIndex(({ code }) => code === 0)] ?? -1;
  }
}
