import { listFields, type StateResource } from "./released.ts";

/** Replaces Pulumi's secret wrappers by their values. */
export function reveal(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(reveal);
  if (typeof value !== "object" || value === null) return value;
  if ("4dabf18193072939515e22adb298388d" in value && "value" in value) return reveal(value.value);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, reveal(item)]));
}

export function resourceName({ urn }: StateResource): string {
  return urn.split("::").at(-1)!;
}

/** Messages, file contents, and values that depend on who runs the test. */
const TYPE_ONLY = /\.(by\.\w+|texts|names|text|files|left\..*|sshPrivateKey|quorumRisk)$/;

/** Lists what a later run, the cloud or a user reads back from a state. */
export function listStoredValues(resources: readonly StateResource[]): string[] {
  return resources.flatMap((resource) => {
    const { inputs, outputs } = reveal(resource) as StateResource;
    const name = resourceName(resource);
    const urn = resource.urn.replace("urn:pulumi:acme::ha-cluster::", "");
    if (resource.type.startsWith("command:")) return [urn, ...listCommandValues(name, inputs)];
    if (!resource.type.startsWith("openstack:")) return [urn, ...listFields(name, { inputs, outputs }, TYPE_ONLY)];
    // `recover` finds resources by these values. A new description replaces a security group rule.
    const { name: cloudName, description, metadata } = inputs;
    return [urn, ...listFields(name, withoutUndefined({ name: cloudName, description, metadata }), /^$/)];
  });
}

function listCommandValues(name: string, inputs: Record<string, unknown>): string[] {
  const { create = "", delete: remove = "", stdin = "" } = inputs as Partial<Record<string, string>>;
  const scripts = (command: string): string[] => [...new Set(command.match(/\/opt\/ha-cluster\/\S+/g))];
  // The next run compares the shell comment of a command with the one that it would write.
  const comment = / # (.*)$/.exec(create)?.[1];
  const passwords = name.endsWith("-secrets")
    ? new Set(stdin.match(/(?<=[= '"])[A-Za-z0-9]{32}(?=['"]?$)|(?<=auth_pass )\S+/gm))
    : [];
  return [
    ...scripts(remove).map((path) => `${name}.delete runs ${path}`),
    ...(comment === undefined ? [] : [`${name}.create # ${comment}`]),
    ...[...passwords].map((password) => `${name}.stdin has ${password}`),
  ];
}

function withoutUndefined(value: object): unknown {
  return JSON.parse(JSON.stringify(value));
}
