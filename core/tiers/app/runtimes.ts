import type { ConfigFile } from "../../base/file.ts";
import { container } from "./container/container.ts";
import { java } from "./java/java.ts";
import { php } from "./php/php.ts";
import { python } from "./python/python.ts";
import { rails } from "./rails/rails.ts";
import type { Runtime, RuntimeSettings } from "./runtime.ts";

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
