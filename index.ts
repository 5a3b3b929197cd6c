import type { ClusterOutputs } from "./program/declareCluster.ts";
import { requireSuccess } from "./program/failUnfinishedRun.ts";
import { runCluster } from "./program/runCluster.ts";

/** @param config set by api.ts, to use instead of the stack file; Pulumi passes no argument */
export = async (config?: Record<string, unknown>): Promise<ClusterOutputs> =>
  (await requireSuccess("the cluster has not been declared", runCluster({ config }))).outputs;
