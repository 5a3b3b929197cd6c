// A program that runs out of work while it waits for a promise has not told of all its resources, and Pulumi fails it for that, as it exits. But
// before that it says "I am done" (cmd/run/index.js, beforeExitHandler), upon which the engine deletes all that it was not told of. Only hooks
// of resources need that word, and we have none: without it the engine goes by the exit code.
require("@pulumi/pulumi/runtime/settings").signalAndWaitForShutdown = () => Promise.resolve();

// Exit if the reader of our output is gone. Pulumi's handler for uncaught errors would report that to the same pipe, forever.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => process.exit(1));
