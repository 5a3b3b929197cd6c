import type { ConfigFile } from "../../base/file";
import type { RequestCapacity } from "./capacity";
import { java } from "./java/java";
import { php } from "./php/php";
import { python } from "./python/python";
import { rails } from "./rails/rails";
import type { Runtime } from "./runtime";
import type { AppOptions } from "./options";

/** The runtimes by their name in the stack file. */
export const RUNTIMES: Readonly<Record<string, Runtime>> = { java, php, python, rails };

export function getAppRuntime({ runtime }: { runtime: string }): Runtime {
  const found = RUNTIMES[runtime];
  if (!found) throw new Error(`unknown runtime ${runtime}`);
  return found;
}

export function renderRuntimeFiles(
  node: AppOptions & {
    runtime: string;
    capacity: RequestCapacity;
    shared?: string[];
    maxHeaderSize?: number;
  },
): ConfigFile[] {
  return getAppRuntime(node).renderConfigFiles(
    node.capacity,
    Boolean(node.shared?.length),
    node.maxHeaderSize,
    node.phpSettings,
  );
}
