// Measures how `ha-cluster fleet up` scales with stubbed stacks, against a shell loop over the same stubs.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { stubFleet } from "../harness/stubFleet.ts";

const ACTIONS = ["preview", "up", "verify"];

/** Each step holds 30 MB for 0.2 s, and prints 100 kB. */
const STEP = `perl -e 'vec($m, 30e6, 8) = 1; print STDERR "x" x 1e5; select undef, undef, undef, 0.2'`;

function readSessionMemoryKib(session: string): number {
  const { stdout } = spawnSync("ps", ["-o", "rss=", "-s", session], { encoding: "utf8" });
  return stdout.split("\n").reduce((sum, line) => sum + Number(line), 0);
}

/** Without `parallel`, measures the shell loop. */
async function measureRollout(count: number, parallel?: number): Promise<{ seconds: number; peakMib: number }> {
  const stacks = Array.from({ length: count }, (_, index) => `customer${index}`);
  const project = stubFleet(createPrivateFolder("bench"), stacks);
  for (const stack of stacks)
    for (const action of ACTIONS) writeFileSync(join(project.folder, `${stack}.${action}`), STEP);
  const loop = stacks.flatMap((stack) =>
    ACTIONS.map((action) => `./pulumi ${action} --stack ${stack} --event-log events`),
  );
  const script = `require(${JSON.stringify(join(PACKAGE_ROOT, "commands/fleet/command.ts"))})
    .runFleetCommand(...${JSON.stringify([project, { parallel, yes: true }, ["up"]])}).then(process.exit)`;
  const options = { cwd: project.folder, stdio: "ignore", detached: true } as const;
  const start = performance.now();
  const child = parallel
    ? spawn(process.execPath, ["-e", script], options)
    : spawn("sh", ["-ec", loop.join("\n")], options);
  let peakKib = 0;
  const timer = setInterval(() => (peakKib = Math.max(peakKib, readSessionMemoryKib(String(child.pid)))), 100);
  await once(child, "exit");
  clearInterval(timer);
  if (child.exitCode !== 0) throw new Error(`The rollout of ${count} stacks failed.`);
  return { seconds: (performance.now() - start) / 1000, peakMib: Math.round(peakKib / 1024) };
}

async function main(): Promise<void> {
  await measureRollout(1, 1); // Fills the compiler's cache.
  console.log(
    "| Stacks | `--parallel` | Time (s) | Ratio to the loop | Peak memory (MiB) |\n| ---: | ---: | ---: | ---: | ---: |",
  );
  for (const count of [10, 30]) {
    const loop = await measureRollout(count);
    for (const parallel of [4, 8]) {
      const { seconds, peakMib } = await measureRollout(count, parallel);
      console.log(
        `| ${count} | ${parallel} | ${seconds.toFixed(1)} | ${(seconds / loop.seconds).toFixed(2)} | ${peakMib} |`,
      );
    }
  }
}

void main();
