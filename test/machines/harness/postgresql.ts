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

  /** Freezes or thaws every process of one daemon, if it is running. */
  signal(at: number, daemon: "patroni" | "postgres" | "etcd", name: "STOP" | "CONT"): Promise<string> {
    const postmaster = "$(head -n 1 /var/lib/postgresql/ha-cluster/postmaster.pid)";
    return this.servers[at]!.output(
      daemon === "postgres"
        ? `pid=${postmaster}; kill -${name} $pid && kill -${name} $(cat /proc/$pid/task/$pid/children) || :`
        : `systemctl kill --kill-whom=main -s ${name} ${daemon} || :`,
    );
  }

  protected override async findHealthProblem(serving: number[]): Promise<string> {
    if (serving.length < 2) return "";
    const roles = await Promise.all(serving.map((at) => this.readStandbyRole(at)));
    const count = roles.filter(Boolean).length;
    return count < (roles.includes("quorum") ? serving.length - 1 : 1) ? "a standby does not confirm commits yet" : "";
  }

  /** Returns the index of a synchronous standby, or -1 if there is none. */
  async findSynchronousStandby(among = [0, 1, 2]): Promise<number> {
    return among[(await Promise.all(among.map((at) => this.readStandbyRole(at)))).findIndex(Boolean)] ?? -1;
  }

  /** Returns "sync" or "quorum" for a standby that confirms commits. */
  private async readStandbyRole(at: number): Promise<string | undefined> {
    const { code, stdout } = await this.balancer.run(`/opt/ha-cluster/ask.sh http ${this.address(at)} 8008 /replica 1`);
    return code === 0 ? /"(sync|quorum)_standby": true/.exec(stdout)?.[1] : undefined;
  }
}
