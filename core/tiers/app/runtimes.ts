import type { ConfigFile } from "../../base/file";
import { container } from "./container/container";
import { java } from "./java/java";
import { php } from "./php/php";
import { python } from "./python/python";
import { rails } from "./rails/rails";
import type { Runtime, RuntimeSettings } from "./runtime";

/** The runtimes by their name in the stack file. */
export const RUNTIMES: Readonly<Record<string, Runtime>> = { container, java, php, python, rails };

export function getAppRuntime({ runtime }: { runtime: string }): Runtime {
  const found = RUNTIMES[runtime];
  if (!found) throw new Error(`unknown runtime ${runtime}`);
  return found;
}

export function renderRuntimeFiles(node: RuntimeSettings & { runtime: string }): ConfigFile[] {
  return getAppRuntime(node).renderConfigFiles(node);
}
