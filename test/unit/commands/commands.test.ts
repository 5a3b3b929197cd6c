import assert from "node:assert/strict";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { describe, test } from "node:test";
import { confirm } from "../../../commands/shared/confirm.ts";
import { exec } from "../../../clients/process/exec.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");

describe("the confirmation prompt", () => {
  for (const { typed, answer } of [
    { typed: "y\n", answer: true },
    { typed: "Yes\n", answer: true },
    { typed: "\n", answer: false },
    { typed: "nay\n", answer: false },
    { typed: "", answer: false },
  ]) {
    test(`treats ${JSON.stringify(typed)} as ${answer ? "yes" : "no"}`, async () => {
      const input = new PassThrough();
      input.end(typed);
      assert.equal(await confirm(input, new PassThrough()), answer);
    });
  }
});

const INVALID_USAGE: [commandLine: string, message: RegExp][] = [
  ["", /Usage: ha-cluster/],
  ["verfy", /Did you mean verify/],
  ["plan --nonsense", /unknown option '--nonsense'/],
  ["plan dev --stack dev", /not both/],
  ["verify --replace-servers", /needs --repair/],
  ["preflight --json --diff", /cannot be used with/],
  ["drill --hold 0", /--hold.*1 or higher/],
  ["drill --fault nonsense", /ha-cluster drill --list/],
  ["replace --skip-decommission", /missing required argument 'server'/],
  ["patch --reboot perhaps", /--reboot.*needed/],
  ["patch lb-dc1", /--only lb-dc1/],
  ["logs --slow-queries --target deploy.json --key id", /a deploy key cannot read the slow queries/],
  ["ssh lb-dc1 --stack acme", /put --stack before the server name/],
  ["init --stack ../acme", /invalid stack name/],
  ["release --nonsense", /unknown option/],
  ["backup now 0123abcd", /takes no backup ID/],
  ["recover run --lost db-dc1", /--lost applies only/],
  ["import", /either a dump file or --reopen/],
  ["export", /missing required argument 'file'/],
  ["export /dev/null", /not a regular file/],
  ["export shop.sql.zst", /only with gzip/],
  ["export - --from 0123abcd --writer", /cannot be used with/],
  ["sql --port 15432", /--port needs --tunnel/],
  ["sql --tunnel --admin", /cannot be used with/],
  ["restore --skip-test-restore", /give --from ID or --at TIME/],
  ["restore --reopen --from 0123abcd", /--reopen cannot be used/],
  ["restore --as-copy --discard --from 0123abcd", /--as-copy keeps the current data/],
  ["server --stack acme drain", /ha-cluster server status/],
  ["server status --seconds soon", /--seconds.*Expected a number/],
];

for (const [commandLine, message] of INVALID_USAGE) {
  test(`\`ha-cluster ${commandLine}\` exits with code 2 and explains the mistake`, async () => {
    const { code, stderr } = await exec(join(ROOT, "commands/bin.js"), commandLine.split(" ").filter(Boolean));
    assert.equal(code, 2);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /^ {4}at /m);
  });
}
