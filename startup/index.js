// What has to be set before a program of ours is loaded. Pulumi's own way with TypeScript, ts-node, compiles the whole program anew in every run; tsx
// keeps what it has compiled. Neither checks types: `npm test` does.
require("tsx/cjs");
require("./deferred");
require("./traces");
require("./ending");
// Whoever reads this is gone. Pulumi's handler of uncaught errors would write of that to the same pipe, and so on for ever.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => process.exit(1));
// Pulumi tells the engine what it is about to do, in calls that wait for one another: a fifth of a large cluster's preview. Nobody reads
// that but who looks for a promise that was left.
if (!process.env.PULUMI_DEBUG_PROMISE_LEAKS) require("@pulumi/pulumi/log").debug = () => Promise.resolve();
