const { findSourceMap } = require("node:module");

// Pulumi notes the stack of each promise (runtime/debuggable.js) and of each resource (resource.js, callsites), for which it makes an error that
// says nothing. To map their frames to the sources was a quarter of a large cluster's preview; whoever looks for a promise that was left gets them.
// Of an error that says something every frame is mapped, by what tsx has told Node.js: ts-node's and Pulumi's own ways take several times as long.
const wanted = Boolean(process.env.PULUMI_DEBUG_PROMISE_LEAKS);

Error.prepareStackTrace = (error, frames) =>
  error.message === "" && !wanted ? String(error) : [String(error), ...frames.map(line)].join("\n    at ");

function line(frame) {
  const file = frame.getFileName();
  const entry = file && findSourceMap(file)?.findEntry(frame.getLineNumber() - 1, frame.getColumnNumber() - 1);
  if (!entry?.originalSource) return String(frame);
  const place = `${entry.originalSource.replace(/^file:\/\//, "")}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  const name = frame.getFunctionName();
  return name ? `${name} (${place})` : place;
}

// To collect frames that nobody reads takes its time, too. Without a limit that is a number, V8 collects none.
const debuggable = require("@pulumi/pulumi/runtime/debuggable");
const { isDryRun } = require("@pulumi/pulumi/runtime/settings");
const { debuggablePromise } = debuggable;
if (!wanted)
  debuggable.debuggablePromise = (promise, context) => {
    // It makes three promises of one, to fail a program that ends with resources untold, which the engine would delete. A preview deletes nothing.
    if (isDryRun()) return promise;
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = undefined;
    const noted = debuggablePromise(promise, context);
    Error.stackTraceLimit = limit;
    return noted;
  };
