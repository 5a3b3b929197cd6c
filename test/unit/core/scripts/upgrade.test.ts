import assert from "node:assert/strict";
import { spawn, spawnSync, type SpawnSyncReturns } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import { readNodeFiles } from "../../../../core/scripts/readNodeFiles";
import { type Scripts, renderScriptInstaller, computeScriptsVersion } from "../../../../core/render/scripts";
import { type Folder, temporaryFolder } from "../../../support/folder";

const REAL: Scripts = readNodeFiles().scripts;

/** As few as there can be, so that a test takes no second. */
const FEW: Scripts = {
  "upgrade.sh": REAL["upgrade.sh"]!,
  "exchange.pl": REAL["exchange.pl"]!,
  "part.sh": "#!/bin/sh\nPART=1\n",
  "work.sh": '#!/bin/sh\nset -eu\nHERE=$(cd "$(dirname "$0")" && pwd)\n. "$HERE/part.sh"\nexit 3\n',
  "check-own.sh": "#!/bin/sh\nexit 0\n",
};

describe("a new version of the scripts on a machine", () => {
  let folder: Folder;
  let live: string;
  let path: string;

  beforeEach(() => {
    folder = temporaryFolder();
    live = join(folder.path, "ha-cluster");
    path = process.env["PATH"]!;
    writeFileSync(join(folder.path, "keepalived.conf"), `    script "${live}/check-own.sh"\n`);
  });
  afterEach(() => folder.remove());

  const textOf = (scripts: Scripts): string => renderScriptInstaller(scripts, live, join(folder.path, "state"));
  const bring = (scripts: Scripts, { version = computeScriptsVersion(scripts), text = textOf(scripts) } = {}) =>
    spawnSync("sh", ["-s", "load-balancer", version], {
      input: text,
      encoding: "utf8",
      env: { PATH: path, KEEPALIVED_CONFIG: join(folder.path, "keepalived.conf") },
    });
  const done = ({ status, stdout, stderr }: SpawnSyncReturns<string>): string => {
    assert.equal(status, 0, stderr);
    return stdout;
  };
  /** That they run, and nothing else is left of any upgrade. */
  const runs = (scripts: Scripts): void => {
    const found = readdirSync(live).map((name): [string, string] => [name, readFileSync(join(live, name), "utf8")]);
    assert.deepEqual(Object.fromEntries(found), scripts);
    for (const name of Object.keys(scripts)) assert.equal(statSync(join(live, name)).mode & 0o777, 0o755);
    assert.deepEqual(
      readdirSync(folder.path).filter((name) => name.startsWith("ha-cluster")),
      ["ha-cluster"],
    );
  };
  /** A machine whose kernel or file system knows no exchange of two folders. */
  const withoutExchange = (): void => {
    const bin = join(folder.path, "bin");
    mkdirSync(bin);
    writeFileSync(join(bin, "dpkg"), "#!/bin/sh\necho sparc\n");
    chmodSync(join(bin, "dpkg"), 0o755);
    path = `${bin}:${path}`;
  };

  test("a fresh machine gets all of node/, and the next version takes its place", () => {
    assert.match(done(bring(REAL)), /installed/);
    runs(REAL);
    const next: Scripts = { ...REAL, "ask.sh": `${REAL["ask.sh"]!}# new\n`, "more.sh": "#!/bin/sh\n" };
    delete next["leave.sh"];
    assert.match(
      done(bring(next)),
      new RegExp(`${computeScriptsVersion(next)}: in the place of ${computeScriptsVersion(REAL)}`),
    );
    runs(next);
    assert.match(done(bring(next)), /they run already/);
    runs(next);
  });

  const refusals: Record<string, { change: Scripts; words: RegExp }> = {
    "one that no shell can read": {
      change: { "work.sh": "#!/bin/sh\nif true; then\n" },
      words: /work\.sh is no shell/,
    },
    "one that Perl can't read": {
      change: { "more.pl": "#!/usr/bin/perl\nuse Nobody::Has;\n" },
      words: /more\.pl is no script of this machine's Perl: Can't locate Nobody/,
    },
    "one that Python can't read": {
      change: { "more.py": "#!/usr/bin/python3\nif True\n" },
      words: /more\.py is no script of this machine's python3: [^]*SyntaxError/,
    },
    "one with the line ends of Windows": {
      change: { "part.sh": "#!/bin/sh\r\nPART=1\r\n" },
      words: /CRLF\) in part\.sh/,
    },
    "one for another shell": {
      change: { "work.sh": "#!/bin/bash\n" },
      words: /work\.sh does not begin with #!\/bin\/sh/,
    },
    "a part that ends whoever takes it in": {
      change: { "part.sh": "#!/bin/sh\nexit 1\n" },
      words: /part\.sh ends work\.sh before it has begun: without a word/,
    },
    "a part that does so and calls it well": {
      change: { "part.sh": "#!/bin/sh\nexit 0\n" },
      words: /part\.sh ends work\.sh/,
    },
    "a part with a word that nobody knows": {
      change: { "part.sh": "#!/bin/sh\nset -e\nnobody-knows\n" },
      words: /part\.sh ends work\.sh before it has begun: .*nobody-knows: not found/,
    },
    "one that ends before it takes its parts in": {
      change: { "work.sh": FEW["work.sh"]!.replace("set -eu\n", "exit 1\n") },
      words: /work\.sh ends work\.sh/,
    },
    "a check that fails where the one that runs does not": {
      change: { "check-own.sh": "#!/bin/sh\nexit 1\n" },
      words: /check-own\.sh fails, and that of the scripts that run \([0-9a-f]{12}\) does not/,
    },
    "an upgrade that no shell can read": { change: { "upgrade.sh": "#!/bin/sh\n(\n" }, words: /upgrade\.sh: .*yntax/ },
    "all that end at once": {
      change: Object.fromEntries(Object.keys(FEW).map((name) => [name, "#!/bin/sh\nexit 1\n"])),
      words: /upgrade\.sh ended before its end \(exit code 1\)/,
    },
    "an upgrade that does nothing": {
      change: { "upgrade.sh": "#!/bin/sh\nexit 0\n" },
      words: /upgrade\.sh ended before/,
    },
  };
  for (const [what, { change, words }] of Object.entries(refusals)) {
    test(`refused by name, and nothing is touched: ${what}`, () => {
      done(bring(FEW));
      const { status, stderr } = bring({ ...FEW, ...change });
      assert.notEqual(status, 0);
      assert.match(stderr, words);
      assert.match(stderr, /refused, nothing was touched/);
      runs(FEW);
    });
  }

  test("refused: other texts than those that were meant", () => {
    done(bring(FEW));
    assert.match(bring(FEW, { version: "0123456789ab" }).stderr, /refused, nothing was touched/);
    runs(FEW);
  });

  test("a check that fails with those that run as well is no reason against the new ones", () => {
    done(bring({ ...FEW, "check-own.sh": "#!/bin/sh\nexit 1\n" }));
    const next = { ...FEW, "check-own.sh": "#!/bin/sh\nexit 2\n" };
    done(bring(next));
    runs(next);
  });

  for (const [kind, exchanges] of Object.entries({ "at once": true, "one by one": false })) {
    test(`those that fail in their place go back, ${kind}`, () => {
      if (!exchanges) withoutExchange();
      const former = { ...FEW, "former.sh": "#!/bin/sh\n" };
      done(bring(former));
      const own = `#!/bin/sh\n[ "\${0%.new/*}" != "$0" ]\n`;
      const { status, stderr } = bring({ ...FEW, "check-own.sh": own, "new.sh": "#!/bin/sh\n" });
      assert.notEqual(status, 0);
      assert.match(
        stderr,
        new RegExp(`check-own\\.sh failed once .*; scripts ${computeScriptsVersion(former)} are back`),
      );
      runs(former);
    });

    test(`keepalived finds its checks at every moment, ${kind}`, async () => {
      if (!exchanges) withoutExchange();
      done(bring(FEW));
      const before = statSync(live).ino;
      const looks = `while [ ! -e ${folder.path}/stop ]; do ${live}/check-own.sh || echo missed; done; echo looked`;
      const keepalived = spawn("sh", ["-c", looks], { stdio: ["ignore", "pipe", "pipe"] });
      const said: string[] = [];
      for (const stream of [keepalived.stdout, keepalived.stderr]) stream.on("data", (data) => said.push(String(data)));
      const closed = new Promise((resolve) => keepalived.on("close", resolve));
      try {
        for (let k = 0; k < 5; k++) done(bring({ ...FEW, "part.sh": `#!/bin/sh\nPART=${k}\n` }));
      } finally {
        writeFileSync(join(folder.path, "stop"), "");
        await closed;
      }
      assert.equal(said.join(""), "looked\n");
      assert.equal(statSync(live).ino !== before, exchanges);
    });
  }

  test("one that was cut before it had proved itself is taken back first", () => {
    done(bring(FEW));
    renameSync(live, `${live}-former`);
    const unproved = { ...FEW, "check-own.sh": "#!/bin/sh\nexit 1\n" };
    done(bring(unproved));
    renameSync(`${live}-former`, `${live}.former`);
    writeFileSync(join(live, ".unproved"), "");
    // Otherwise it would fail no worse than those that run.
    assert.match(bring({ ...unproved, "more.sh": "#!/bin/sh\n" }).stderr, /check-own\.sh fails/);
    runs(FEW);
  });

  test("a text that was cut on its way brings nothing, wherever it was cut", () => {
    const text = textOf(FEW);
    const complete = text.lastIndexOf("}") + 1;
    for (let length = 1; length < complete; length += 97) {
      assert.notEqual(bring(FEW, { text: text.slice(0, length) }).status, 0, `cut after ${length} characters`);
      assert.deepEqual(readdirSync(folder.path), ["keepalived.conf"]);
    }
  });

  test("a script with the end mark in it is refused", () => {
    assert.throws(() => textOf({ "a.sh": "x\nHA-CLUSTER-END-OF-SCRIPT\n" }), /a\.sh/);
  });
});
