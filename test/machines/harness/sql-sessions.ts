import { randomUUID } from "node:crypto";
import { until } from "../../../clients/process/poll.ts";
import { databaseCredentialsOf } from "../../../core/tiers/database/engines.ts";
import type { Machine } from "./machine.ts";
import type { TestDatabaseCluster } from "./rendered-databases.ts";
import type { Site } from "./site.ts";

/** Boots a machine on the internal network with the address of one of the plan's application servers. */
export async function bootClient(site: Site, cluster: TestDatabaseCluster, index: number): Promise<Machine> {
  const machine = await site.boot(`client${index}`, ["internal"]);
  await machine.output(`ip addr add ${cluster.plan.appServers[index]!.internal}/26 dev eth0`);
  return machine;
}

/** A command that runs the SQL on its standard input through the write port. It never reconnects. */
export function sqlCommand({ plan, engine, password }: TestDatabaseCluster): string {
  const database = plan.database!;
  const user = databaseCredentialsOf(database, password).user ?? database.user;
  return engine === "galera"
    ? `MYSQL_PWD=${password} mariadb -N --unbuffered --skip-reconnect -h ${database.address} -u ${user} app`
    : `PGPASSWORD=${password} psql -XqtAw -v ON_ERROR_STOP=1 -h ${database.address} -U ${user} app`;
}

/** A connection that stays open between statements, like one in an application's pool. */
export class SqlSession {
  private readonly path = `/run/${randomUUID()}`;
  private readonly machine: Machine;

  private constructor(machine: Machine) {
    this.machine = machine;
  }

  static async open(machine: Machine, cluster: TestDatabaseCluster): Promise<SqlSession> {
    const session = new SqlSession(machine);
    const { path } = session;
    await machine.output(`mkfifo ${path}; setsid sh -c '${sqlCommand(cluster)}' <>${path} >>${path}.out 2>&1 &`);
    return session;
  }

  /** Returns the output of the statements, or the client's error message. */
  async query(statements: string): Promise<string> {
    await this.send(`${statements}; SELECT 'done'`);
    const read = () => this.machine.output(`cat ${this.path}.out`);
    const output = await until(statements, read, (text) => /done$|ERROR|error/.test(text), { seconds: 30 });
    return output.replace(/\n?done$/, "");
  }

  /** Does not wait for the result. */
  async send(statements: string): Promise<void> {
    await this.machine.run(`: >${this.path}.out; cat 1<>${this.path}`, `${statements};\n`);
  }
}
