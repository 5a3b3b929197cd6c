import type { StackFile } from "../core/config/schema/stackFile.ts";

/**
 * The keys of a stack file, each of which may be an Input. The package build replaces this type with the full
 * declarations from dev/package/renderDeclarations.ts, because types inferred from the schema have no documentation.
 */
export type HaClusterArgs = Partial<Record<keyof StackFile, unknown>>;
