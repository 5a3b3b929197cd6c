import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import type { MonitorSummary } from "../../../support/monitors/lines.ts";
import { ConnectionMonitors } from "../../../support/monitors/monitors.ts";

const SCRIPT = join(import.meta.dirname, "../../../support/monitors/session.py");

/** A fake pymysql. Its first connection is lost on the fifth statement, and its second connection is refused. */
const FAKE_DRIVER = `
from . import err

made = 0

def connect(**how):
    global made
    made += 1
    if made == 2:
        raise err.MySQLError(2003, "nobody listens")
    return Connection(made)

class Connection:
    def __init__(self, number):
        self.number, self.statements = number, 0
    def __enter__(self):
        return self
    def __exit__(self, *_):
        return False
    def cursor(self):
        return self
    def execute(self, _):
        self.statements += 1
        if self.number == 1 and self.statements == 5:
            raise err.MySQLError(2013, "Lost connection to server during query")
    def fetchone(self):
        return (self.number,)
    def close(self):
        pass
`;

describe("the database session monitor", () => {
  const folder = temporaryFolder();

  before(() => {
    mkdirSync(join(folder.path, "pymysql"));
    writeFileSync(join(folder.path, "pymysql", "err.py"), "class MySQLError(Exception):\n    pass\n");
    writeFileSync(join(folder.path, "pymysql", "__init__.py"), FAKE_DRIVER);
  });
  after(() => folder.remove());

  test("reports a lost connection with its error, and reconnects", async () => {
    const environment = ["HOST", "USER", "PASSWORD", "NAME"].map((key) => `DATABASE_${key}=x`);
    const command = ["DATABASE_PORT=3306", `PYTHONPATH=${folder.path}`, ...environment, "python3", SCRIPT, "session"];
    const monitors = new ConnectionMonitors().add(["session"], ["env", command]);
    try {
      const see = (): Promise<MonitorSummary> => Promise.resolve(monitors.seen[0]!);
      const back = (seen: MonitorSummary): boolean => seen.breaks[0]?.away !== undefined && seen.beats > 6;
      const { breaks, refused } = await until("the monitor to reconnect", see, back);
      assert.deepEqual(
        [breaks.map(({ error }) => error), refused.map(({ error }) => error)],
        [["(2013, 'Lost connection to server during query')"], ["(2003, 'nobody listens')"]],
      );
      assert.ok(breaks[0]!.age >= 800, "the session must have lasted for four statements, 200 ms apart");
    } finally {
      await monitors.stop();
    }
  });
});
