import type { Drained } from "../../rotation/rotationState";
import { command, drainedBy } from "../../rotation/messages";
import type { Finding } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { Look } from "./vrrp";

/** Servers that an operator took out of rotation: to be known, and drift only where load balancers differ, or it is another server by now. */
export function checkDrained(balancers: readonly Look[], machines: readonly DeployedMachine[]): Finding[] {
  return drainedOn(balancers).map((drained) => {
    const { server, machine } = drained;
    const now = machines.find(({ name }) => name === server)?.server?.id ?? machine;
    const others = balancers
      .filter(({ facts }) => !facts.drained.some((each) => each.server === server))
      .map((look) => look.machine.name);
    const about = { check: "backends", where: server, what: "rotation", expected: "gets requests" } as const;
    const back = `${command("ready", server)} takes it back`;
    const found = drainedBy(drained);
    if (now !== machine)
      return { ...about, severity: "drift", found: `${found}, and made anew after that`, mend: back };
    if (others.length === 0) return { ...about, severity: "warning", found, mend: back };
    const mend = `${command("drain", server)} tells ${others.join(", ")}; ${back}`;
    return { ...about, severity: "drift", found: `${found}, but ${others.join(", ")} does not know`, mend };
  });
}

/** Each server once; none that has left. */
export function drainedOn(balancers: readonly Look[]): Drained[] {
  const all = balancers.flatMap(({ facts: { drained, backends } }) =>
    drained.filter(({ server }) => backends.some((each) => each.server === server)),
  );
  return [...new Map(all.map((each) => [each.server, each])).values()];
}
