import { parseArgs } from "node:util";
import type { Stack } from "../operate/stack";
import { recoverDatabase, Undecided } from "../recover/database";
import { recover } from "../recover/run";
import { readDeployed, fleetOf } from "../operate/state/deployed";
import { Nova } from "../operate/openstack/nova";
import { openCloud } from "../operate/openstack/session";
import { agreed } from "./agreed";
import { say, verb } from "./verb";
import { stackOf, WHICH, WHICH_USAGE } from "./which";

const USAGE = `npm run recover -- run [OPTION...]        after a run that was cut, or when the state is older than the cloud
  --unlock             also when the one that holds the stack's lock is on another machine, and you know that it is gone
  What the cloud has and the state doesn't know gets into the state; nothing that ever ran is deleted, no machine is touched.
npm run recover -- database [OPTION...]   when no database writes, as others are lost: goes on with the one that has the most
  --lost NAME          a database that you know to be off, where the cloud can't say so; once for each
  --yes                does not ask
${WHICH_USAGE}
Exit code: 0 pulumi up, destroy or the databases can go on; 1 somebody has to look first; 2 wrong usage or it could not be done.`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      ...WHICH,
      unlock: { type: "boolean", default: false },
      lost: { type: "string", multiple: true, default: [] },
      yes: { type: "boolean", default: false },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return say(USAGE, 0);
  const what = positionals.join(" ");
  if (what === "run" && values.lost.length === 0) return run(await stackOf(values), values.unlock);
  if (what === "database" && !values.unlock) return database(await stackOf(values), values.lost, values.yes);
  return say(USAGE, 2);
}

async function run(stack: Stack, unlock: boolean): Promise<number> {
  const { unclear, older } = await recover(stack, { unlock, lost: true, say: (line) => console.log(line) });
  if (unclear) return 1;
  const { name } = stack.options;
  return say(
    older
      ? `The cloud had more than any run had noted. Go on: pulumi up --refresh --stack ${name}, then npm run verify -- --stack ${name}`
      : `Go on: pulumi up --stack ${name}, or pulumi destroy`,
    0,
  );
}

async function database(stack: Stack, named: string[], yes: boolean): Promise<number> {
  const deployed = await readDeployed(stack);
  const fleet = fleetOf(deployed, { ownSession: true });
  try {
    const words = await recoverDatabase(deployed.machines, {
      fleet,
      named,
      statusOf: async (server, name) => new Nova(await openCloud(stack, deployed)).statusOrNone(server, name),
      say: (text) => console.log(text),
      agreed: async () => yes || agreed("Go on? [y/N] "),
    });
    return say(words, 0);
  } catch (error) {
    if (!(error instanceof Undecided)) throw error;
    return say(error.message, 1);
  } finally {
    await fleet.close();
  }
}

void verb(main, 2);
