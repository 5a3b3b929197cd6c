import * as pulumi from "@pulumi/pulumi";
import { LogRequest, LogSeverity } from "@pulumi/pulumi/proto/engine_pb";
import { type Login, userAndKeys } from "../core/diff/logins";
import { serversOf } from "../core/plan/plan";
import type { Context } from "./context";
import type { Door, Machine } from "./machines/machine";
import { giveOwnHostKey } from "./machines/replaceFirstHostKey";
import { forget, letIn, showAlone, showBeside, withKey } from "./oneTimeCommands";
import { reachedBy } from "../core/plan/servers";

/** The same gate, which opens only when the machine shows the host key of its door. */
export function recognised(
  id: string,
  { door, firstHostKey }: Pick<Machine, "door" | "firstHostKey">,
  { secrets, nodeFiles }: Context,
  gate: pulumi.Resource[],
): pulumi.Input<pulumi.Resource[]> {
  if (!firstHostKey || pulumi.runtime.isDryRun()) return gate;
  return pulumi.all([firstHostKey, pulumi.all(gate.map(({ urn }) => urn))]).apply(async ([first]) => {
    if (first === undefined) return gate;
    const own = secrets.hostKey(id, userAndKeys(door.login!).hostKeys);
    await giveOwnHostKey({ door, own, first, script: nodeFiles.hostKey }, { waits: tellsOfWaiting(id) }).catch(
      (error: unknown) => {
        throw new pulumi.RunError(
          `${id}: ${(error as Error).message}\nNothing was pushed to it. \`openstack console log show\` says how it booted, and \`ssh.allowedFrom\` has to let this machine in; the next \`pulumi up\` goes on`,
        );
      },
    );
    return gate;
  });
}

/** Shows each reason once. Throws when the engine was killed, which pulumi.log keeps to itself: the program would go on alone. */
function tellsOfWaiting(id: string): (why: string) => Promise<void> {
  const said = new Set<string>();
  return (why) => {
    const line = new LogRequest()
      .setSeverity(said.has(why) ? LogSeverity.DEBUG : LogSeverity.INFO)
      .setMessage(`waiting for ${id} to answer SSH: ${why}`)
      .setEphemeral(true);
    said.add(why);
    return new Promise((resolve, reject) =>
      pulumi.runtime.getEngine()!.log(line, (error) => (error ? reject(error) : resolve())),
    );
  };
}

/** Has a server that stands let in the user of `door`, and show the host key that it is recognised by there, before anybody comes by that door. */
export function login(
  id: string,
  door: Door,
  context: Context,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource[] {
  const { change, secrets, nodeFiles } = context;
  const former = (by: string): Door => {
    const { user, sshKey, hostKeys } = userAndKeys(by);
    return {
      ...door,
      user,
      login: by,
      privateKey: secrets.clientKey(sshKey).pkcs8,
      hostKey: secrets.hostKey(id, hostKeys).publicKey,
    };
  };
  const told: pulumi.Resource[] = [];
  const turn = ({ by, due }: Login): pulumi.Input<pulumi.Resource[]> => {
    const first = due ? change.firstHostKeys[id] : undefined;
    const machine = { door: former(by), ...(first !== undefined && { firstHostKey: pulumi.output(first) }) };
    return recognised(id, machine, context, [...gate, ...told]);
  };
  const user = change.logins[id];
  if (user) {
    const { publicKey } = secrets.clientKey();
    const { by, ...said } = user;
    const args = { door: former(by), user: door.user, publicKey, stdin: nodeFiles.login, ...said };
    told.push(letIn(id, args, opts, turn(user)));
  }
  const hostKey = change.hostKeys[id];
  if (hostKey) {
    const key = secrets.hostKey(id);
    const { by, ...said } = hostKey;
    const stdin = pulumi.secret(withKey(key, nodeFiles.hostKey));
    told.push(showBeside(id, { door: former(by), kind: key.kind, stdin, ...said }, opts, turn(hostKey)));
  }
  return told;
}

/** When everybody is reached by the new keys: has servers that stand let nobody in by the old one, and show the old ones no more. */
export function forgetKeys(
  { plan, change, secrets, nodeFiles }: Context,
  balancers: readonly { datacenter: string; door: Door }[],
  door: (id: string, way: Pick<Door, "host" | "jump">) => Door,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource[] {
  return serversOf(plan).flatMap((node) => {
    const { id, datacenter, internal } = node;
    const jump = balancers.find((each) => each.datacenter === reachedBy(node))!.door;
    const way = id === `lb-${datacenter}` ? jump : door(id, { host: internal, jump });
    const told: pulumi.Resource[] = [];
    const [forgetting, hiding] = [change.forgetting[id], change.hiding[id]];
    if (forgetting) {
      const { versions, ...said } = forgetting;
      const publicKeys = versions.map((version) => secrets.clientKey(version).publicKey);
      told.push(forget(id, { door: way, publicKeys, stdin: nodeFiles.forget, ...said }, opts, gate));
    }
    if (hiding) {
      const { words, due } = hiding;
      const { kind } = secrets.hostKey(id);
      told.push(showAlone(id, { door: way, kind, stdin: nodeFiles.hostKey, words, due }, opts, gate));
    }
    return told;
  });
}
