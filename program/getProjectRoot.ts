import { isAbsolute } from "node:path";
import * as pulumi from "@pulumi/pulumi";

/** Returns the folder of Pulumi.yaml. The program's working folder is that of `main`, which may be another one. */
export function getProjectRoot(): string {
  const root = pulumi.getRootDirectory();
  // Under Pulumi's mocks, the root is only a placeholder.
  return isAbsolute(root) ? root : process.cwd();
}
