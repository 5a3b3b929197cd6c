import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { checkDaemons } from "../../../commands/verify/checks/daemons.ts";
import type { InspectedServer } from "../../../commands/verify/checks/vrrp.ts";
import { checkSingletonWorkers, checkWorkers } from "../../../commands/verify/checks/jobsAndWorkers.ts";
import { parseMachineFacts } from "../../../commands/verify/gather/facts.ts";
import { buildInspectionScript } from "../../../commands/verify/gather/machine.ts";
import type { DeploySite } from "../harness/deploySite.ts";

export function inspectApps(site: DeploySite): Promise<InspectedServer[]> {
  return Promise.all(
    site.apps.map(async (app, index) => {
      const { id, files } = site.pushed[index]!;
      const machine = { id, name: app.name, role: "app-server", files } as unknown as DeployedMachine;
      const { stdout } = await app.run("sh", buildInspectionScript(machine));
      return { machine, facts: parseMachineFacts(app.name, stdout, { before: 0, after: 0 }) };
    }),
  );
}

/** Returns what `ha-cluster verify` reports about the workers, one finding per line. */
export async function verifyWorkers(site: DeploySite): Promise<string> {
  const servers = await inspectApps(site);
  return servers
    .flatMap((server) => [...checkDaemons(server.machine, server.facts), ...checkWorkers(server)])
    .concat(checkSingletonWorkers(servers))
    .map(({ where, what, found }) => `${where} ${what}: ${found}`)
    .filter((line) => /worker|election/.test(line))
    .join("\n");
}
