import { removeLeftovers } from "../../test/cloud/harness/leftovers.ts";
import { readStateResources } from "../../test/cloud/harness/deployedResources.ts";
import { openTestStack, stackFile } from "../../test/cloud/harness/support.ts";
import { temporaryFolder } from "../../test/support/folder.ts";
import { computeMinMedianMax } from "./report.ts";
import { splitIntoServerGroups, NON_APP_SERVER_COUNT } from "./stack.ts";
import { stateFileSize, type PulumiUpBenchmarkResult } from "./up/measure.ts";

/**
 * Times one initial `pulumi up` with real servers in the lab cloud. Empties the lab's test project before and after.
 */
export async function measureClusterCreation(servers: number): Promise<PulumiUpBenchmarkResult> {
  const folder = temporaryFolder();
  try {
    await removeLeftovers();
    const stack = await openTestStack(
      stackFile().set("appServers.app.perDatacenter", splitIntoServerGroups(servers - NON_APP_SERVER_COUNT)[0]),
      folder.path,
    );
    const began = performance.now();
    await stack.up();
    const milliseconds = performance.now() - began;
    const { size } = await readStateResources(stack);
    return {
      servers,
      resources: size,
      msPerResource: computeMinMedianMax([milliseconds / size]),
      state: stateFileSize(stack) / servers,
    };
  } finally {
    await removeLeftovers();
    folder.remove();
  }
}
