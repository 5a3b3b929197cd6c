import { buildStackFileSchema } from "../core/config/jsonSchema";

// Prints the JSON Schema of the stack file. The package build saves it as stack.schema.json.
console.log(JSON.stringify(buildStackFileSchema(), undefined, 2));
