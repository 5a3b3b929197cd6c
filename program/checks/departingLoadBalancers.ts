import { connect } from "node:net";
import { SWITCHES } from "../../core/base/switches";
import type { Change } from "../../core/diff/change";
import { datacenterOf } from "../../core/diff/checks/departures";
import type { Problem } from "../../core/config/problems";
import { pathText } from "../../core/config/schema/messages";

/** Longer than a lost packet takes to be sent again. */
const ANSWER_SECONDS = 8;

/** `refused`: the machine is there, and nobody can log in. */
type Answer = "open" | "refused" | "none";

/**
 * Load balancers that leave and can't say farewell, although nobody said that they are lost; and those that are said to be, and run: they
 * would take the VIPs as soon as the others forget them.
 */
export async function checkDepartingLoadBalancers(
  { leaving, away }: Pick<Change, "leaving" | "away">,
  ask: (host: string) => Promise<Answer> = (host) => answer(host, 22),
): Promise<Problem[]> {
  const problems = leaving.map(async ({ id, role, pushed, way, hostname }): Promise<Problem[]> => {
    if (role !== "load-balancer" || !pushed || way === undefined) return [];
    const answers = await ask(way);
    const datacenter = datacenterOf(id);
    const path = pathText(["datacenters", datacenter]);
    if (away.includes(id))
      return answers === "none"
        ? []
        : [
            {
              path,
              cause: `is to go without a farewell, and ${hostname} runs (${way}): it would take the VIPs when the others forget it`,
              mend: `leave ${id} out of ${SWITCHES.lostServers}; or, if it is too broken to hand over, first \`openstack server stop ${hostname}\``,
            },
          ];
    if (answers === "open") return [];
    const names = leaving.filter((each) => each.role !== "app-server" && datacenterOf(each.id) === datacenter);
    return [
      {
        path,
        cause: `is gone from the file, and ${hostname} does not answer (${way}): nobody there can hand over and stop in order`,
        mend: `bring it back; or, if it is lost for good, and the other databases are synced (\`npm run verify\`): \`${SWITCHES.lostServers}=${names.map((each) => each.id).join(",")} pulumi up\``,
      },
    ];
  });
  return (await Promise.all(problems)).flat();
}

export function answer(host: string, port: number): Promise<Answer> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const end = (how: Answer): void => {
      socket.destroy();
      resolve(how);
    };
    socket.setTimeout(ANSWER_SECONDS * 1000, () => end("none"));
    socket.once("connect", () => end("open"));
    socket.once("error", ({ code }: NodeJS.ErrnoException) => end(code === "ECONNREFUSED" ? "refused" : "none"));
  });
}
