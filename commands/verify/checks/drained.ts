import type { DrainRecord } from "../../../clients/ssh/balancers/rotationState.ts";
import { formatServerCommand, describeDrainRecord } from "../../server/messages.ts";
import type { Finding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { InspectedServer } from "./vrrp.ts";

/**
 * Reports each drained backend server as a warning. The severity is `drift` instead if only some load balancers have
 * drained the server, or if the server was recreated after the drain.
 */
export function checkDrainedServers(
  balancers: readonly InspectedServer[],
  machines: readonly DeployedMachine[],
): Finding[] {
  return listDrainedServers(balancers).map((drained) => {
    const { server, machine } = drained;
    const currentId = machines.find(({ name }) => name === server)?.server?.id ?? machine;
    const notDrainedOn = balancers
      .filter(({ facts }) => !facts.drained.some((each) => each.server === server))
      .map((inspected) => inspected.machine.name);
    const base = { check: "backends", where: server, what: "rotation", expected: "in rotation" } as const;
    const readyHint = `${formatServerCommand("ready", server)} puts it back into rotation`;
    const found = describeDrainRecord(drained);
    if (currentId !== machine)
      return { ...base, severity: "drift", found: `${found}, and recreated since`, hint: readyHint };
    if (notDrainedOn.length === 0) return { ...base, severity: "warning", found, hint: readyHint };
    const hint = `${formatServerCommand("drain", server)} drains it on ${notDrainedOn.join(", ")} too; ${readyHint}`;
    return { ...base, severity: "drift", found: `${found}, but not on ${notDrainedOn.join(", ")}`, hint };
  });
}

/** Lists each drained server once, omitting servers that are no longer in any backend. */
export function listDrainedServers(balancers: readonly InspectedServer[]): DrainRecord[] {
  const all = balancers.flatMap(({ facts: { drained, backends } }) =>
    drained.filter(({ server }) => backends.some((each) => each.server === server)),
  );
  return [...new Map(all.map((each) => [each.server, each])).values()];
}
