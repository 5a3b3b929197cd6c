import type { Problem } from "../problems";
import type { PartialStackFile } from "../schema/draft";
import type { KeyPathSegment } from "../schema/messages";

export type Group = NonNullable<NonNullable<PartialStackFile["appServers"]>[string]>;

/** A problem whose key path is relative to the application group. */
export type GroupProblem = Omit<Problem, "path"> & { key: KeyPathSegment[] };
