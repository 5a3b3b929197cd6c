// If the event loop empties while a promise is pending, the program has not registered all its resources, and Pulumi
// fails it on exit. But the SDK first signals completion (cmd/run/index.js, beforeExitHandler), and the engine then
// deletes every unregistered resource. Only delete hooks need that signal, and we have none, so disable it. The
// engine then relies on the exit code.
require("@pulumi/pulumi/runtime/settings").signalAndWaitForShutdown = () => Promise.resolve();

// Exit if an output pipe is closed. Pulumi's uncaught error handler would write the error to the same pipe, forever.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => process.exit(1));
