import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { readDeploymentAuthor, findMissingHistory } from "../../../clients/git.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { temporaryFolder } from "../../support/folder.ts";

const FILE = "Pulumi.acme.yaml";

describe("findMissingHistory", () => {
  const folder = temporaryFolder();
  const [ann, bob] = [join(folder.path, "ann"), join(folder.path, "bob")];
  const git = (where: string, ...args: string[]): Promise<string> =>
    execOrThrow("git", ["-C", where, "-c", "user.name=Ann", "-c", "user.email=ann@acme.example", ...args]);
  const commit = (where: string): Promise<string> => git(where, "commit", "--quiet", "-am", "change");
  const lacks = async (who: string, whose: string, theirs = readDeploymentAuthor(whose, FILE)) =>
    findMissingHistory(who, FILE, await readDeploymentAuthor(who, FILE), await theirs);

  before(async () => {
    mkdirSync(ann);
    await git(ann, "init", "--quiet", "--initial-branch=main");
    writeFileSync(join(ann, FILE), "image: a\n");
    writeFileSync(join(ann, "index.ts"), "1\n");
    await git(ann, "add", ".");
    await commit(ann);
    await git(folder.path, "clone", "--quiet", ann, bob);
  });
  after(() => folder.remove());

  test("reports nothing for identical checkouts", async () => {
    assert.deepEqual(await lacks(bob, ann), { commit: false, file: false });
    const { who, commit: at, changed } = await readDeploymentAuthor(bob, FILE);
    assert.match(who, /^\S+@\S+$/);
    assert.deepEqual([at?.length, changed], [40, false]);
  });

  test("reports a stack file that was deployed uncommitted, until it is committed and pulled", async () => {
    appendFileSync(join(ann, FILE), "nameservers: []\n");
    const pushed = await readDeploymentAuthor(ann, FILE);
    assert.equal(pushed.changed, true);
    assert.deepEqual(await lacks(bob, ann, Promise.resolve(pushed)), { commit: false, file: true });
    await commit(ann);
    assert.deepEqual(await lacks(bob, ann), { commit: true, file: true });
    await git(bob, "pull", "--quiet");
    // A local edit on top of the deployed version counts as newer.
    appendFileSync(join(bob, FILE), "mayDelete: []\n");
    assert.deepEqual(await lacks(bob, ann, Promise.resolve(pushed)), { commit: false, file: false });
    assert.deepEqual(await lacks(bob, ann), { commit: false, file: false });
    await git(bob, "checkout", "--quiet", FILE);
  });

  test("reports missing commits that change only the program", async () => {
    appendFileSync(join(ann, "index.ts"), "2\n");
    await commit(ann);
    assert.deepEqual(await lacks(bob, ann), { commit: true, file: false });
    assert.deepEqual(await lacks(ann, bob), { commit: false, file: false });
  });

  test("accepts squash-merged commits, but reports a missing revert", async () => {
    const commitAt = (where: string, seconds: number): Promise<string> =>
      execOrThrow(
        "git",
        ["-C", where, "-c", "user.name=Ann", "-c", "user.email=ann@acme.example", "commit", "-qam", "change"],
        {
          env: { ...process.env, GIT_COMMITTER_DATE: `${Math.floor(Date.now() / 1000) + seconds} +0000` },
        },
      );
    await git(bob, "pull", "--quiet");
    await git(ann, "checkout", "--quiet", "-b", "topic");
    for (const text of ["3\n", "4\n"]) {
      appendFileSync(join(ann, "index.ts"), text);
      await commitAt(ann, 60);
    }
    assert.deepEqual(await lacks(bob, ann), { commit: true, file: false });
    appendFileSync(join(bob, "index.ts"), "3\n4\n");
    await commitAt(bob, 120);
    assert.deepEqual(await lacks(bob, ann), { commit: false, file: false });

    await git(ann, "checkout", "--quiet", "main", "--", "index.ts");
    await commitAt(ann, 180);
    assert.deepEqual(
      await lacks(bob, ann),
      { commit: true, file: false },
      "the revert is missing, although both histories contain the restored content",
    );
  });

  test("reports nothing for a shallow clone or a folder without git, whose history is unknown", async () => {
    const shallow = join(folder.path, "shallow");
    await git(folder.path, "clone", "--quiet", "--depth=1", `file://${bob}`, shallow);
    assert.deepEqual(await lacks(shallow, ann), { commit: false, file: false });
    const archive = join(folder.path, "archive");
    mkdirSync(archive);
    const mine = await readDeploymentAuthor(archive, FILE);
    assert.deepEqual([mine.commit, mine.file], [undefined, undefined]);
    assert.deepEqual(await lacks(archive, ann), { commit: false, file: false });
  });
});
