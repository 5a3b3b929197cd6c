import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { exec } from "../../../../clients/process/exec.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";
import { formatAuthor } from "../../../../core/diff/author.ts";

const TEXT = "\x1b[31mAnn\x1b[0m\x1b]0;title\x07\x9b2J\r\b Müller";

test("a command prints no control characters from the text that it quotes", async () => {
  const { stderr } = await exec(process.execPath, [join(ROOT, "commands/bin.js"), "logs", "--target", TEXT]);
  assert.match(stderr, /^Cannot read the target file Ann Müller: /);
  assert.doesNotMatch(stderr, /(?!\n)\p{Cc}/u);
});

test("an author's git name is shown without control characters", () => {
  const author = { who: "ann@admin1", name: TEXT, at: "2027-01-02T06:53:58Z", version: "0.2.0" };
  assert.equal(formatAuthor(author), "ann@admin1 (Ann Müller) at 2027-01-02 06:53:58 UTC");
});
