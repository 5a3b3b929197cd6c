import { mock } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import "./block-network.cjs";
import { type Config, type StateResource } from "./released.ts";
import { engineConfig, type Sandbox } from "./sandbox.ts";

interface ProgramRun {
  state?: readonly StateResource[];
  env?: Record<string, string>;
  /** `pulumi up` connects to the load balancers that it removes. Such changes must be previewed. */
  preview?: boolean;
}

interface Struct {
  toJavaScript: () => Record<string, unknown>;
}

type Callback = (error: unknown, response: unknown) => void;

/** The parts of Pulumi's mock monitor that are replaced to record a state. */
interface Monitor {
  newUrn: (parent: string, type: string, name: string) => string;
  registerResource: (
    request: Record<"getParent" | "getType" | "getName", () => string> & { getObject: () => Struct },
    callback: Callback,
  ) => Promise<void>;
  registerResourceOutputs: (request: { getUrn: () => string; getOutputs: () => Struct }, callback: Callback) => void;
}

const STACK_TYPE = "pulumi:pulumi:Stack";

/** Runs `index.ts` for the stack "acme" with a mock engine, and returns the state that the engine would save. */
export async function runProgram(
  sandbox: Sandbox,
  config: Config,
  { state = [], env = {}, preview = false }: ProgramRun = {},
): Promise<StateResource[]> {
  sandbox.setState(state);
  const original = { env: process.env, cwd: process.cwd() };
  process.env = { ...sandbox.env, ...env };
  // Without an engine, Pulumi prints the program's messages.
  const muted = [mock.method(console, "log", () => undefined), mock.method(console, "warn", () => undefined)];
  try {
    const mocks: pulumi.runtime.Mocks = {
      newResource: ({ type, name, inputs }) => ({
        id: `id-of-${name}`,
        // Without the metadata of a new server, the program does not log in to replace its first host key.
        state: { ...outputsOf(type, inputs as Config), metadata: {}, allMetadata: {} },
      }),
      call: ({ token, inputs }) => answerInvoke(token, inputs as Config),
    };
    await pulumi.runtime.setMocks(mocks, "ha-cluster", "acme", preview, "organization");
    const values = engineConfig(config);
    pulumi.runtime.setAllConfig(values, Object.keys(values));
    const resources = recordResources(pulumi.runtime.getMonitor() as unknown as Monitor);
    const { default: main } = await import("../../../index.ts");
    process.chdir(sandbox.path);
    let failure: Error | undefined;
    await pulumi.runtime.runInPulumiStack(() =>
      main().catch((error: unknown) => {
        failure = error as Error;
        return {};
      }),
    );
    // Waits for the last registration.
    await pulumi.runtime.disconnect();
    if (failure) throw failure;
    return [...resources.values()];
  } finally {
    for (const method of muted) method.mock.restore();
    process.env = original.env;
    process.chdir(original.cwd);
  }
}

function recordResources(monitor: Monitor): Map<string, StateResource> {
  const resources = new Map<string, StateResource>();
  // The engine puts the types of all ancestors into a URN. The mock monitor only puts in the parent's.
  monitor.newUrn = (parent, type, name) => {
    const ancestors = parent.split("::")[2] ?? STACK_TYPE;
    return `urn:pulumi:acme::ha-cluster::${ancestors === STACK_TYPE ? "" : `${ancestors}$`}${type}::${name}`;
  };
  const register = monitor.registerResource.bind(monitor);
  monitor.registerResource = (request, callback) => {
    const [parent, type, name] = [request.getParent(), request.getType(), request.getName()];
    const urn = monitor.newUrn(parent, type, name);
    const inputs = request.getObject().toJavaScript();
    resources.set(urn, { urn, type, id: `id-of-${name}`, parent, inputs, outputs: outputsOf(type, inputs) });
    return register(request, callback);
  };
  monitor.registerResourceOutputs = (request, callback) => {
    resources.get(request.getUrn())!.outputs = request.getOutputs().toJavaScript();
    callback(null, {});
  };
  return resources;
}

/** The outputs that the providers compute from the inputs. */
function outputsOf(type: string, inputs: Config): Config {
  if (!type.startsWith("openstack:")) return {};
  const { fixedIp, fixedIps, metadata, imageName } = inputs as {
    fixedIp?: string;
    fixedIps?: { ipAddress: string }[];
    metadata?: object;
    imageName?: string;
  };
  return {
    ...inputs,
    ...(fixedIps && { allFixedIps: fixedIps.map(({ ipAddress }) => ipAddress) }),
    ...(fixedIp !== undefined && { address: fixedIp.replace("192.0.2", "203.0.113") }),
    ...(metadata && { allMetadata: metadata }),
    ...(imageName !== undefined && { imageId: `id-of-${imageName}` }),
  };
}

/** A cloud that has every image, flavor and network, and in which no address is taken. */
function answerInvoke(token: string, inputs: Config): Config {
  if (token.endsWith(":getAvailabilityZones")) return { names: ["dc1", "dc2", "dc3"] };
  if (token.endsWith("Ids")) return { ids: [] };
  const id = `id-of-${String(inputs["name"] ?? inputs["cidr"])}`;
  return { ...inputs, id, disk: 20, vcpus: 4, ram: 8192, allocationPools: [] };
}
