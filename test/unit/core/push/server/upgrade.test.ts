import assert from "node:assert/strict";
import { spawn, spawnSync, type SpawnSyncReturns } from "node:child_process";
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  opendirSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import { readNodeFiles } from "../../../../../core/push/readNodeFiles.ts";
import { type Scripts, renderScriptInstaller, computeScriptsVersion } from "../../../../../core/push/render/scripts.ts";
import { type Folder, temporaryFolder } from "../../../../support/folder.ts";

const REAL_SCRIPTS: Scripts = readNodeFiles().scripts;

/** A minimal set of scripts, which keeps each test under a second. */
const MINIMAL_SCRIPTS: Scripts = {
  "upgrade.sh": REAL_SCRIPTS["upgrade.sh"]!,
  "exchange.pl": REAL_SCRIPTS["exchange.pl"]!,
  "part.sh": "#!/bin/sh\nPART=1\n",
  "work.sh": '#!/bin/sh\nset -eu\nHERE=$(cd "$(dirname "$0")" && pwd)\n. "$HERE/part.sh"\nexit 3\n',
  "check-own.sh": "#!/bin/sh\nexit 0\n",
};

describe("upgrading the scripts on a server", () => {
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

  const renderInstaller = (scripts: Scripts): string =>
    renderScriptInstaller(scripts, live, join(folder.path, "state"));
  const runInstaller = (
    scripts: Scripts,
    { version = computeScriptsVersion(scripts), text = renderInstaller(scripts) } = {},
  ) =>
    spawnSync("sh", ["-s", "load-balancer", version], {
      input: text,
      encoding: "utf8",
      env: { PATH: path, KEEPALIVED_CONFIG: join(folder.path, "keepalived.conf") },
    });
  const assertSucceeded = ({ status, stdout, stderr }: SpawnSyncReturns<string>): string => {
    assert.equal(status, 0, stderr);
    return stdout;
  };
  /** Asserts that exactly these scripts are installed, and that no temporary directory remains. */
  const assertInstalled = (scripts: Scripts): void => {
    const found = readdirSync(live).map((name): [string, string] => [name, readFileSync(join(live, name), "utf8")]);
    assert.deepEqual(Object.fromEntries(found), scripts);
    for (const name of Object.keys(scripts)) assert.equal(statSync(join(live, name)).mode & 0o777, 0o755);
    assert.deepEqual(
      readdirSync(folder.path).filter((name) => name.startsWith("ha-cluster")),
      ["ha-cluster"],
    );
  };
  /** Simulates a kernel or file system that cannot swap two directories atomically. */
  const withoutExchange = (): void => {
    const bin = join(folder.path, "bin");
    mkdirSync(bin);
    writeFileSync(join(bin, "dpkg"), "#!/bin/sh\necho sparc\n");
    chmodSync(join(bin, "dpkg"), 0o755);
    path = `${bin}:${path}`;
  };

  test("a new server receives all scripts, and the next version replaces them", () => {
    assert.match(assertSucceeded(runInstaller(REAL_SCRIPTS)), /installed/);
    assertInstalled(REAL_SCRIPTS);
    const next: Scripts = { ...REAL_SCRIPTS, "ask.sh": `${REAL_SCRIPTS["ask.sh"]!}# new\n`, "more.sh": "#!/bin/sh\n" };
    delete next["leave.sh"];
    assert.match(
      assertSucceeded(runInstaller(next)),
      new RegExp(`${computeScriptsVersion(next)}: replaced version ${computeScriptsVersion(REAL_SCRIPTS)}`),
    );
    assertInstalled(next);
    assert.match(assertSucceeded(runInstaller(next)), /already up to date/);
    assertInstalled(next);
  });

  const refusals: Record<string, { change: Scripts; words: RegExp }> = {
    "a shell syntax error": {
      change: { "work.sh": "#!/bin/sh\nif true; then\n" },
      words: /work\.sh is not a valid shell script/,
    },
    "a Perl script that does not compile": {
      change: { "more.pl": "#!/usr/bin/perl\nuse Nobody::Has;\n" },
      words: /more\.pl does not compile with this server's Perl: Can't locate Nobody/,
    },
    "a Python syntax error": {
      change: { "more.py": "#!/usr/bin/python3\nif True\n" },
      words: /more\.py does not compile with this server's python3: [^]*SyntaxError/,
    },
    "Windows line endings": {
      change: { "part.sh": "#!/bin/sh\r\nPART=1\r\n" },
      words: /CRLF\) in part\.sh/,
    },
    "a shebang other than /bin/sh": {
      change: { "work.sh": "#!/bin/bash\n" },
      words: /work\.sh does not begin with #!\/bin\/sh/,
    },
    "a library that exits with an error when sourced": {
      change: { "part.sh": "#!/bin/sh\nexit 1\n" },
      words: /part\.sh exits while work\.sh is loading: no error message/,
    },
    "a library that exits with status 0 when sourced": {
      change: { "part.sh": "#!/bin/sh\nexit 0\n" },
      words: /part\.sh exits while work\.sh is loading/,
    },
    "a library that calls an unknown command": {
      change: { "part.sh": "#!/bin/sh\nset -e\nnobody-knows\n" },
      words: /part\.sh exits while work\.sh is loading: .*nobody-knows: not found/,
    },
    "a script that exits before sourcing its libraries": {
      change: { "work.sh": MINIMAL_SCRIPTS["work.sh"]!.replace("set -eu\n", "exit 1\n") },
      words: /work\.sh exits while work\.sh is loading/,
    },
    "a health check that fails while the installed version passes": {
      change: { "check-own.sh": "#!/bin/sh\nexit 1\n" },
      words: /check-own\.sh fails on this server, but the installed version \([0-9a-f]{12}\) passes/,
    },
    "a syntax error in upgrade.sh itself": {
      change: { "upgrade.sh": "#!/bin/sh\n(\n" },
      words: /upgrade\.sh: .*yntax/,
    },
    "every script exits immediately": {
      change: Object.fromEntries(Object.keys(MINIMAL_SCRIPTS).map((name) => [name, "#!/bin/sh\nexit 1\n"])),
      words: /upgrade\.sh exited unexpectedly \(exit code 1\)/,
    },
    "an upgrade.sh that does nothing": {
      change: { "upgrade.sh": "#!/bin/sh\nexit 0\n" },
      words: /upgrade\.sh exited unexpectedly/,
    },
  };
  for (const [what, { change, words }] of Object.entries(refusals)) {
    test(`the upgrade is refused without changes, and the error names the script: ${what}`, () => {
      assertSucceeded(runInstaller(MINIMAL_SCRIPTS));
      const { status, stderr } = runInstaller({ ...MINIMAL_SCRIPTS, ...change });
      assert.notEqual(status, 0);
      assert.match(stderr, words);
      assert.match(stderr, /refused, nothing was touched/);
      assertInstalled(MINIMAL_SCRIPTS);
    });
  }

  test("scripts that do not match the expected checksum are refused", () => {
    assertSucceeded(runInstaller(MINIMAL_SCRIPTS));
    assert.match(runInstaller(MINIMAL_SCRIPTS, { version: "0123456789ab" }).stderr, /refused, nothing was touched/);
    assertInstalled(MINIMAL_SCRIPTS);
  });

  test("a health check that already fails with the installed scripts does not block the upgrade", () => {
    assertSucceeded(runInstaller({ ...MINIMAL_SCRIPTS, "check-own.sh": "#!/bin/sh\nexit 1\n" }));
    const next = { ...MINIMAL_SCRIPTS, "check-own.sh": "#!/bin/sh\nexit 2\n" };
    assertSucceeded(runInstaller(next));
    assertInstalled(next);
  });

  for (const [kind, exchanges] of Object.entries({ "with an atomic swap": true, "with a file-by-file swap": false })) {
    test(`scripts that fail after installation are rolled back, ${kind}`, () => {
      if (!exchanges) withoutExchange();
      const former = { ...MINIMAL_SCRIPTS, "former.sh": "#!/bin/sh\n" };
      assertSucceeded(runInstaller(former));
      const own = `#!/bin/sh\n[ "\${0%.new/*}" != "$0" ]\n`;
      const { status, stderr } = runInstaller({ ...MINIMAL_SCRIPTS, "check-own.sh": own, "new.sh": "#!/bin/sh\n" });
      assert.notEqual(status, 0);
      assert.match(
        stderr,
        new RegExp(`check-own\\.sh failed after installation; rolled back to scripts ${computeScriptsVersion(former)}`),
      );
      assertInstalled(former);
    });

    test(`keepalived's check scripts stay available throughout an upgrade, ${kind}`, async (t) => {
      if (!exchanges) withoutExchange();
      assertSucceeded(runInstaller(MINIMAL_SCRIPTS));
      const before = statSync(live).ino;
      // While the old folder is open, the file system cannot give its inode number to a new folder.
      const oldFolder = opendirSync(live);
      t.after(() => oldFolder.close());
      const looks = `while [ ! -e ${folder.path}/stop ]; do ${live}/check-own.sh || echo missed; done; echo looked`;
      const keepalived = spawn("sh", ["-c", looks], { stdio: ["ignore", "pipe", "pipe"] });
      const said: string[] = [];
      for (const stream of [keepalived.stdout, keepalived.stderr]) stream.on("data", (data) => said.push(String(data)));
      const closed = new Promise((resolve) => keepalived.on("close", resolve));
      try {
        for (let k = 0; k < 5; k++)
          assertSucceeded(runInstaller({ ...MINIMAL_SCRIPTS, "part.sh": `#!/bin/sh\nPART=${k}\n` }));
      } finally {
        writeFileSync(join(folder.path, "stop"), "");
        await closed;
      }
      assert.equal(said.join(""), "looked\n");
      assert.equal(statSync(live).ino !== before, exchanges);
    });
  }

  test("an upgrade that was interrupted before its checks passed is rolled back by the next one", () => {
    assertSucceeded(runInstaller(MINIMAL_SCRIPTS));
    renameSync(live, `${live}-former`);
    const unproved = { ...MINIMAL_SCRIPTS, "check-own.sh": "#!/bin/sh\nexit 1\n" };
    assertSucceeded(runInstaller(unproved));
    renameSync(`${live}-former`, `${live}.former`);
    writeFileSync(join(live, ".unproved"), "");
    // Without the rollback, the installed check would fail too, and the new one would be accepted.
    assert.match(runInstaller({ ...unproved, "more.sh": "#!/bin/sh\n" }).stderr, /check-own\.sh fails/);
    assertInstalled(MINIMAL_SCRIPTS);
  });

  test("a truncated installer installs nothing, wherever it was truncated", () => {
    const text = renderInstaller(MINIMAL_SCRIPTS);
    const complete = text.lastIndexOf("}") + 1;
    for (let length = 1; length < complete; length += 97) {
      assert.notEqual(
        runInstaller(MINIMAL_SCRIPTS, { text: text.slice(0, length) }).status,
        0,
        `truncated after ${length} characters`,
      );
      assert.deepEqual(readdirSync(folder.path), ["keepalived.conf"]);
    }
  });

  test("a script that contains the installer's end marker is refused", () => {
    assert.throws(() => renderInstaller({ "a.sh": "x\nHA-CLUSTER-END-OF-SCRIPT\n" }), /a\.sh/);
  });
});
