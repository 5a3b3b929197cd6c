import { COMPONENTS } from "../plan/servers";
import { type Commands, input, knowsFarewell, nameOf, reason, saidIn } from "./commands";
import { ADOPTED, FIRST_HOST_KEY, HALF_RECOVERED } from "../plan/serverMetadata";
import type { DeployedServer, PortName, Resource } from "./deployed";
import { told } from "./sshRoutes";

/** Parses a Nova instance from the state. Returns undefined if the instance is not a cluster server. */
export function serverOf(
  instance: Resource,
  ports: ReadonlyMap<string, Resource>,
  commands: Commands,
): DeployedServer | undefined {
  const role = COMPONENTS[/(ha-cluster:index:\w+)\$ha-cluster:openstack:Machine\$/.exec(instance.urn)?.[1] ?? ""];
  if (role === undefined) return undefined;
  const id = nameOf(instance);
  const addresses = (portName: PortName): string[] => {
    const found = ports.get(`${id}-${portName}`)?.outputs?.["allFixedIps"];
    return Array.isArray(found)
      ? found.map(String)
      : (told(role, input(commands.get(`${id}-config`), "stdin"))[portName] ?? []);
  };
  const expectedPorts: PortName[] = role === "load-balancer" ? ["external", "internal"] : ["internal"];
  const externalPort = role === "load-balancer" ? ports.get(`${id}-external`)?.id : undefined;
  const labelOf = (step: string): string | undefined => saidIn(commands, `${id}-${step}`);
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
    lostPorts: expectedPorts.filter((portName) => !ports.has(`${id}-${portName}`)),
    pushed: commands.has(`${id}-config`),
    ...(ADOPTED in metadata && { adopted: true as const }),
    ...(unvisited && { unvisited }),
    knowsFarewell: knowsFarewell(commands.get(`${id}-scripts`)),
    ...defined({
      user,
      firstHostKey,
      login: labelOf("login"),
      forgot: labelOf("old-key"),
      shown: labelOf("host-key"),
      hidden: labelOf("old-host-key"),
      farewell: labelOf("farewell"),
      acceptsAll: labelOf("passwords"),
      acceptsOne: labelOf("password"),
      between: labelOf("between"),
    }),
    ...(failed !== undefined && failed !== "" && { failed }),
  };
}

/** The login of the last push to this instance or, before its first push, the login with which it was created. */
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

/** The image name, or the image ID if the provider reports that Glance no longer has the image. */
function imageOf(instance: Resource): string {
  const name = text(instance, "imageName");
  return name === "Image not found" ? text(instance, "imageId") : name;
}

export function defined<T extends object>(value: T): Partial<T> {
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== undefined)) as Partial<T>;
}
