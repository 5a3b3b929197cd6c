import { parseArgs } from "node:util";
import { oneWord } from "../change/author";
import { operator } from "../operate/checkout";
import { interruption, unlessInterrupted } from "../operate/interruption";
import { handsOf } from "../rotation/hands";
import { drain, look, ready } from "../rotation/turn";
import { serverOf } from "../rotation/whose";
import { answered, command, serversIn, silent, table } from "../rotation/words";
import { readDeployed, fleetOf } from "../operate/state/deployed";
import { say, verb } from "./verb";
import { stackOf, WHICH, WHICH_USAGE } from "./which";

const USAGE = `npm run server -- [OPTION…] drain|ready|status [SERVER…]   takes servers out of rotation on all load balancers, and back
  status               what each load balancer makes of each server; of all unless one is named
  drain                no load balancer sends them new requests; waits until those under way have ended. It stays so, whatever restarts
                       or is pushed, until ready
  ready                takes them back; waits until the checks of all load balancers find them up
  SERVER               host name or id of an application server or a database, e.g. app-dc1-1
${WHICH_USAGE}
  --seconds N          how long it waits; 60 unless given
  --force              drains also where no other server is up, so that nobody answers
Exit code: 0 done; 1 not done, not everywhere, or not within that time: it says what is left; 2 wrong usage, or nobody could be asked.`;

const OPTIONS = {
  ...WHICH,
  seconds: { type: "string", default: "60" },
  force: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

const DOES = ["drain", "ready", "status"];

async function main(): Promise<number> {
  let values: ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"];
  let does: string | undefined;
  let names: string[];
  try {
    const parsed = parseArgs({ options: OPTIONS, allowPositionals: true });
    values = parsed.values;
    if (values.help) return say(USAGE, 0);
    [does, ...names] = parsed.positionals;
    if (does === undefined || !DOES.includes(does))
      throw new Error(`first comes drain, ready or status${does === undefined ? "" : `, not ${does}`}`);
    if (does !== "status" && names.length === 0)
      throw new Error(`${does} whom? ${command("status")} shows all servers`);
    if (!(Number(values.seconds) >= 0)) throw new Error(`--seconds is a number, not ${values.seconds}`);
  } catch (error) {
    return say(`${(error as Error).message}\n\n${USAGE}`, 2);
  }
  const seconds = Number(values.seconds);
  const stack = await stackOf(values);
  const deployed = await readDeployed(stack);
  if (deployed.machines.length === 0)
    return say(`stack ${stack.options.name} has no machines yet: pulumi up builds its cluster`, 2);
  // What was begun comes to its end: no load balancer is left out.
  const fleet = fleetOf(deployed, { ownSession: true });
  try {
    const hands = handsOf(fleet, deployed, (text) => console.log(text));
    const seen = await unlessInterrupted(look(hands));
    if (answered(seen).length === 0) return say(silent(seen).join("\n"), 2);
    const meant = names.map((name) => serverOf(name, deployed, serversIn(seen)));
    // By host name and by id it is the same one.
    const named = [...new Map(meant.map((each) => [each.server, each])).values()];
    const others = named.flatMap(({ instead }) => instead ?? []);
    if (others.length > 0) return say(others.join("\n"), 2);
    const servers = named.map(({ server }) => server);
    if (does === "status") {
      const shown = servers.length === 0 ? serversIn(seen) : servers;
      console.log(table(seen, shown));
      return silent(seen).length === 0 ? 0 : 1;
    }
    interruption.throwIfAborted();
    const by = { since: `${new Date().toISOString().slice(0, 19)}Z`, who: oneWord(operator()) };
    const done =
      does === "drain"
        ? await drain(
            named.map(({ server, machine }) => ({ server, machine, ...by })),
            { seconds, force: values.force },
            hands,
          )
        : await ready(servers, seconds, hands);
    return done ? 0 : 1;
  } finally {
    await fleet.close();
  }
}

void verb(main, 2);
