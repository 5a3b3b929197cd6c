import { removeLeftovers } from "../test/lab/leftovers";
import { resources } from "../test/lab/deployedResources";
import { open, stackFile } from "../test/lab/support";
import { temporaryFolder } from "../test/support/folder";
import { spread } from "./report";
import { groups, OTHERS } from "./stack";
import { stateSize, type UpFigures } from "./up/measure";

/**
 * Times one initial `pulumi up` with real servers in the lab cloud. Empties the lab's test project before and after.
 */
export async function measureBuild(servers: number): Promise<UpFigures> {
  const folder = temporaryFolder();
  try {
    await removeLeftovers();
    const stack = await open(stackFile().set("appServers.app.perDatacenter", groups(servers - OTHERS)[0]), folder.path);
    const began = performance.now();
    await stack.up();
    const milliseconds = performance.now() - began;
    const { size } = await resources(stack);
    return { servers, resources: size, each: spread([milliseconds / size]), state: stateSize(stack) / servers };
  } finally {
    await removeLeftovers();
    folder.remove();
  }
}
