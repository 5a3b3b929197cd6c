import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { execOrThrow } from "../../clients/process/exec.ts";
import { loadPerlMonitorScript } from "../../commands/drill/watch.ts";
import { temporaryFolder } from "../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

/** Hides the host's network and its HAProxy socket from the probe. */
const SANDBOX = 'mount -t tmpfs none /run && ip link set lo up && exec perl - "$@"';

for (const [name, args, pattern] of [
  ["holders.pl", ["40"], /^\d+ - 0$/m],
  ["pings.pl", ["20", "800", "127.0.0.1"], /^\d+ 127\.0\.0\.1 \d+\.\d$/m],
] as const)
  test(`${name} records times in milliseconds with only the modules of perl-base`, async () => {
    const output = join(folder.path, name);
    const input = `BEGIN { @INC = grep { /perl-base/ } @INC }\n${loadPerlMonitorScript(name).text}`;
    const start = Date.now();
    await execOrThrow("unshare", ["--net", "--mount", "sh", "-c", SANDBOX, "sh", output, "1", ...args], { input });
    const text = readFileSync(output, "utf8");
    assert.match(text, pattern);
    const times = text.match(/^\d+/gm)!.map(Number);
    assert.ok(
      times.every((time) => time >= start && time <= Date.now() + 1) && times.some((time) => time % 1000 !== 0),
      text,
    );
  });
