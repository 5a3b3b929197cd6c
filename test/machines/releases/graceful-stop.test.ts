import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const FILES = {
  // A second SIGTERM kills the process, because the handler runs only once.
  "job.js": `require("http").createServer((_, response) => response.end()).listen(process.env.PORT ?? 0);
    const record = (event) => require("fs").appendFileSync("log/" + process.argv[2], event);
    process.once("SIGTERM", () => setTimeout(() => process.exit(record(")")), 700));
    record("(");`,
  "wrapper.sh": "node job.js wrapped\necho exited\n",
};
const KEYS = { command: "node job.js command", writable: ["log"] };
const STOPS = 5;

let site: Site;
before(() => (site = Site.open()));
after(() => site.close());

test("workers and `command` finish their job at every stop, also behind a wrapper and when removed", async () => {
  const app = await AppUnderTest.boot(site, "python");
  assertDone(await app.deploy({ ...KEYS, workers: { plain: "node job.js plain", wrapped: "sh wrapper.sh" } }, FILES));
  const readLogs = async () => (await app.machine.output("paste /srv/app/current/log/*")).split("\t");
  for (let stops = 1; stops <= STOPS; stops++) {
    await app.machine.output("systemctl restart app app-worker-plain app-worker-wrapped");
    await until("all to start", readLogs, (logs) => logs.every((log) => log.split("(").length === stops + 2));
  }
  assertDone(await app.deploy(KEYS, FILES));
  const finished = "()".repeat(STOPS);
  assert.deepEqual(await readLogs(), [`${finished}(`, `${finished}()`, `${finished}()`]);

  const journal = await app.machine.output("journalctl -q -o cat -u app -u app-static");
  assert.match(journal, /app-static/);
  assert.doesNotMatch(journal, /SIGKILL|python|\d+ workers/);
});
