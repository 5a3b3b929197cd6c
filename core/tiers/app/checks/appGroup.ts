import type { Problem } from "../../../config/problems.ts";
import type { PartialStackFile } from "../../../config/schema/draft.ts";
import type { KeyPathSegment } from "../../../config/schema/messages.ts";

export type Group = NonNullable<NonNullable<PartialStackFile["appServers"]>[string]>;

/** A problem whose key path is relative to the application group. */
export type GroupProblem = Omit<Problem, "path"> & { key: KeyPathSegment[] };
