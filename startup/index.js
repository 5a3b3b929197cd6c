// Runs before the program is loaded. tsx caches compiled files, while Pulumi's own ts-node recompiles the program on every run.
require("tsx/cjs");
require("./ending");

// Pulumi records a stack trace for every promise and resource. Three frames are enough to locate an error.
Error.stackTraceLimit = 3;

// Exit if the reader of our output is gone. Pulumi's handler for uncaught errors would report that to the same pipe, forever.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => process.exit(1));
