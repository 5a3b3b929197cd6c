import type { ConfigFile } from "../../base/file";
import type { Capacity } from "./capacity";
import { java } from "./java/java";
import { php } from "./php/php";
import { python } from "./python/python";
import { rails } from "./rails/rails";
import type { Runtime } from "./runtime";

/** The runtimes by their name in the stack file. */
export const RUNTIMES: Readonly<Record<string, Runtime>> = { java, php, python, rails };

export function runtimeOf({ runtime }: { runtime: string }): Runtime {
  const found = RUNTIMES[runtime];
  if (!found) throw new Error(`unknown runtime ${runtime}`);
  return found;
}

export function runtimeFiles(node: { runtime: string; capacity: Capacity }): ConfigFile[] {
  return runtimeOf(node).files(node.capacity);
}
