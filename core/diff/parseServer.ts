import { COMPONENTS } from "../plan/servers";
import { type Commands, input, knowsFarewell, nameOf, reason, saidIn } from "./commands";
import { ADOPTED, FIRST_HOST_KEY, HALF_RECOVERED } from "../plan/serverMetadata";
import type { DeployedServer, PortName, Resource } from "./deployed";
import { told } from "./sshRoutes";

/** @returns undefined for a machine that is none of a cluster's */
export function serverOf(
  instance: Resource,
  ports: ReadonlyMap<string, Resource>,
  commands: Commands,
): DeployedServer | undefined {
  const role = COMPONENTS[/(ha-cluster:index:\w+)\$ha-cluster:openstack:Machine\$/.exec(instance.urn)?.[1] ?? ""];
  if (role === undefined) return undefined;
  const id = nameOf(instance);
  const addresses = (which: PortName): string[] => {
    const found = ports.get(`${id}-${which}`)?.outputs?.["allFixedIps"];
    return Array.isArray(found)
      ? found.map(String)
      : (told(role, input(commands.get(`${id}-config`), "stdin"))[which] ?? []);
  };
  const own: PortName[] = role === "load-balancer" ? ["external", "internal"] : ["internal"];
  const externalPort = role === "load-balancer" ? ports.get(`${id}-external`)?.id : undefined;
  const said = (what: string): string | undefined => saidIn(commands, `${id}-${what}`);
  const user = userOf(instance, commands.get(`${id}-scripts`));
  const failed = instance.initErrors
    ?.filter((error) => error !== HALF_RECOVERED)
    .map(reason)
    .join("; ");
  const metadata = (instance.outputs?.["allMetadata"] ?? {}) as Partial<Record<string, string>>;
  const firstHostKey = metadata[FIRST_HOST_KEY];
  const unvisited = firstHostKey !== undefined && !ranOn(instance, commands.get(`${id}-scripts`));
  return {
    id,
    role,
    machine: instance.id ?? "",
    hostname: text(instance, "name"),
    zone: text(instance, "availabilityZone"),
    flavor: text(instance, "flavorName"),
    image: imageOf(instance),
    imageId: text(instance, "imageId"),
    addresses: {
      ...(role === "load-balancer" && { external: addresses("external") }),
      internal: addresses("internal"),
    },
    ...(externalPort !== undefined && { externalPort }),
    lostPorts: own.filter((which) => !ports.has(`${id}-${which}`)),
    pushed: commands.has(`${id}-config`),
    ...(ADOPTED in metadata && { adopted: true as const }),
    ...(unvisited && { unvisited }),
    knowsFarewell: knowsFarewell(commands.get(`${id}-scripts`)),
    ...defined({
      user,
      firstHostKey,
      login: said("login"),
      forgot: said("old-key"),
      shown: said("host-key"),
      hidden: said("old-host-key"),
      farewell: said("farewell"),
      acceptsAll: said("passwords"),
      acceptsOne: said("password"),
      between: said("between"),
    }),
    ...(failed !== undefined && failed !== "" && { failed }),
  };
}

/** Who logged in when this very machine was pushed to; before that, whom it was made with. */
function userOf(instance: Resource, scripts: Resource | undefined): string | undefined {
  if (ranOn(instance, scripts)) return / # as (\S+)$/.exec(input(scripts, "create"))?.[1];
  return ((instance.inputs?.["metadata"] ?? {}) as Partial<Record<string, string>>)["sshUser"];
}

function ranOn({ id }: Resource, command: Resource | undefined): boolean {
  const [machine] = (command?.inputs?.["triggers"] ?? []) as unknown[];
  return machine === id;
}

export function text({ inputs, outputs }: Resource, key: string): string {
  const value = outputs?.[key] ?? inputs?.[key];
  return typeof value === "string" ? value : "";
}

/** Its name; the id where Glance has it no more, of which the provider says this. */
function imageOf(instance: Resource): string {
  const name = text(instance, "imageName");
  return name === "Image not found" ? text(instance, "imageId") : name;
}

export function defined<T extends object>(value: T): Partial<T> {
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== undefined)) as Partial<T>;
}
