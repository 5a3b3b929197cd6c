import type { Problem } from "../../config/problems";
import { pathText } from "../../config/schema/messages";
import type { Plan, PlannedAppServer } from "../../plan/plan";
import type { Deployed } from "../deployed";
import { fileIn } from "../files";
import { runtimesOf } from "./identity";

const SETTINGS = "/etc/ha-cluster/app.env";

/** What hosts that run an application keep as long as they do: load balancers ask each of them where it was. */
export function hosts({ appServers }: Plan, { bundles }: Deployed): Problem[] {
  const standing = new Map(Object.entries(bundles).map(([id, text]) => [id, placeOf(text)]));
  const served = appServers.filter(({ id }) => standing.get(id) !== undefined);
  return [
    ...runtimesOf(served, bundles),
    ...served.flatMap((node) => moved(node, standing.get(node.id)!)),
    ...appServers.filter((node) => !served.includes(node)).flatMap((node) => known(node, standing)),
  ];
}

interface Place {
  address: string;
  port: string;
}

function placeOf(text: string): Place | undefined {
  const settings = fileIn(text, SETTINGS);
  const [address, port] = ["ADDRESS", "PORT"].map((key) => new RegExp(`^LISTEN_${key}=(.+)$`, "m").exec(settings)?.[1]);
  return address === undefined || port === undefined ? undefined : { address, port };
}

function moved({ group, hostname, internal, port }: PlannedAppServer, was: Place): Problem[] {
  return [
    ...(was.address === internal
      ? []
      : [
          {
            path: pathText(["appServers", group, "hosts", hostname, "internal"]),
            cause: `is ${internal}, but load balancers ask ${hostname} at ${was.address}: they would find nobody there`,
            mend: `first take ${hostname} out of the group, \`pulumi up\`; then describe it with its new address`,
          },
        ]),
    ...(was.port === `${port}`
      ? []
      : [
          {
            path: pathText(["appServers", group, "port"]),
            cause: `is ${port}, but the group's hosts listen on ${was.port}, where load balancers ask them: no host would be found`,
            mend: `write ${was.port}; for another port make a group of its own: take some of the hosts out of this one, \`pulumi up\`, describe them there, \`pulumi up\`, then name that group in \`services\``,
          },
        ]),
  ];
}

/** Under another id it would be taken over anew, and then given back by the name that goes. */
function known(
  { id, group, hostname, internal }: PlannedAppServer,
  standing: Map<string, Place | undefined>,
): Problem[] {
  const [former] = [...standing].find(([, place]) => place?.address === internal) ?? [];
  if (former === undefined) return [];
  const named = former.endsWith(`-${hostname}`) ? former.slice(0, -hostname.length - 1) : undefined;
  return [
    {
      path: pathText(["appServers", group, "hosts", hostname]),
      cause: `is ${former} so far, and would be ${id}: it would be given back in the same run that takes it over`,
      mend: `${
        named === undefined
          ? ""
          : `if the group has another name, add \`${pathText(["appServers", group, "serversNamed"])}: ${named}\`; if not, `
      }first take the host out, \`pulumi up\`; then add it here`,
    },
  ];
}
