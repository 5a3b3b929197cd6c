import { buildStackFileSchema } from "../core/config/jsonSchema.ts";
import { renderArgsDeclaration } from "../core/config/renderArgsDeclaration.ts";

// Prints the stack file's schema for the package build: as JSON Schema, or with `--typescript` as `HaClusterArgs`.
console.log(
  process.argv.includes("--typescript")
    ? renderArgsDeclaration()
    : JSON.stringify(buildStackFileSchema(), undefined, 2),
);
