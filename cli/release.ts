import { parseArgs } from "node:util";
import type { Fleet } from "../operate/fleet";
import { interruption, unlessInterrupted } from "../operate/interruption";
import { SCRIPTS } from "../base/file";
import { groupOf, type Running, runningOf, switchTo } from "../tiers/app/running";
import { type DeployedMachine, readDeployed, fleetOf } from "../operate/state/deployed";
import { say, verb } from "./verb";
import { stackOf, WHICH, WHICH_USAGE } from "./which";

const USAGE = `npm run release -- [OPTION…]   shows which releases application servers have, and has them run another one of those
${WHICH_USAGE}
  --group NAME         of application servers; needed with --to where there is more than one
  --to RELEASE         its name as it is listed, or previous: the one that ran before
One server after the other answers what it has begun, runs that release and has to answer as load balancers want it, before the next. The
first that fails goes on with what it had, and ends it. \`pulumi up\` leaves it so until the content of the stack file's \`release\` changes.
Exit code: 0 done; 1 one did not come to run it; 2 wrong usage, or it could not look.`;

const OPTIONS = {
  ...WHICH,
  group: { type: "string" },
  to: { type: "string" },
  help: { type: "boolean", short: "h", default: false },
} as const;

/** Longer than a drain, a start and its checks. */
const SWITCH_SECONDS = 600;

async function main(): Promise<number> {
  let values: ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"];
  try {
    ({ values } = parseArgs({ options: OPTIONS }));
  } catch (error) {
    return say(`${(error as Error).message}\n\n${USAGE}`, 2);
  }
  if (values.help) return say(USAGE, 0);
  const deployed = await readDeployed(await stackOf(values));
  const servers = deployed.machines.filter(({ role }) => role === "app-server");
  const groups = [...new Set(servers.map(groupOf))];
  const group = values.group ?? (groups.length === 1 ? groups[0] : undefined);
  if (values.group !== undefined && !groups.includes(values.group))
    return say(`there is no group ${values.group}; there are ${groups.join(", ") || "none"}`, 2);
  if (values.to !== undefined && group === undefined) return say(`--group is one of ${groups.join(", ")}`, 2);
  const fleet = fleetOf(deployed);
  try {
    const asked = servers.filter((each) => group === undefined || groupOf(each) === group);
    const seen = await unlessInterrupted(Promise.all(asked.map((each) => look(fleet, each))));
    const silent = seen.filter((each) => typeof each === "string");
    const running = seen.filter((each) => typeof each !== "string");
    if (values.to !== undefined && running.length > 0) return await turn(fleet, running, silent, values.to);
    if (running.length > 0) console.log(table(running));
    return silent.length === 0 ? 0 : say(`what runs can't be told:\n${silent.join("\n")}`, 2);
  } finally {
    await fleet.close();
  }
}

/** What a server runs, or why that can't be told. */
async function look(fleet: Fleet, { name }: DeployedMachine): Promise<Running | string> {
  const { code, stdout, stderr } = await fleet.run(name, `${SCRIPTS}/switch-release.sh --list`);
  return code === 0 ? runningOf(name, stdout) : `${name}: ${stderr.trim() || `ssh ended with ${code}`}`;
}

/** Whoever does not answer, or has no such release, keeps nobody from going back to it. */
async function turn(fleet: Fleet, all: readonly Running[], silent: readonly string[], to: string): Promise<number> {
  const found = switchTo(to, all);
  if (typeof found === "string") return say(`nothing was done: ${found}\n${table(all)}`, 1);
  const { release, servers, without } = found;
  for (const server of servers) {
    if (server.runs === release) {
      console.log(`${server.name}: runs ${release} already`);
      continue;
    }
    interruption.throwIfAborted();
    const script = `${SCRIPTS}/switch-release.sh ${release}`;
    const { code, stdout, stderr } = await fleet.run(server.name, script, { seconds: SWITCH_SECONDS });
    if (code !== 0) return say(`${server.name}: ${(stderr + stdout).trim()}\nThose after it were not touched.`, 1);
    console.log(`${server.name}: ${(stderr + stdout).trim()}`);
  }
  const left = [
    ...without.map(({ name, runs }) => `${name} has no such release, and goes on with ${runs}`),
    ...silent.map((each) => `${each}; it may come back with another release`),
  ];
  if (left.length === 0) return 0;
  return say(`${left.join("\n")}\nTo take a server out of rotation: npm run server -- drain NAME`, 1);
}

function table(servers: readonly Running[]): string {
  return servers
    .flatMap(({ name, has, ...marked }) => [name, ...has.map((each) => `  ${each}${marks(each, marked)}`)])
    .join("\n");
}

function marks(release: string, { runs, previous, file }: Omit<Running, "name" | "has">): string {
  const words = [
    ...(release === runs ? ["runs"] : []),
    ...(release === previous ? ["previous"] : []),
    ...(release === file ? ["as the stack file says"] : []),
  ];
  return words.length === 0 ? "" : `  (${words.join(", ")})`;
}

void verb(main, 2);
