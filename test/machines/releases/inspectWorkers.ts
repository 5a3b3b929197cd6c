import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import { checkDaemons } from "../../../operations/verify/checks/daemons";
import type { InspectedServer } from "../../../operations/verify/checks/vrrp";
import { checkSingletonWorkers, checkWorkers } from "../../../operations/verify/checks/workers";
import { parseMachineFacts } from "../../../operations/verify/gather/facts";
import { buildInspectionScript } from "../../../operations/verify/gather/machine";
import type { DeploySite } from "../harness/deploySite";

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
