// Runs before the program is loaded. Our loader caches compiled files, while Pulumi's own ts-node recompiles the program on every run.
require("./typescript");
require("./trimSdk");
require("../failUnfinishedRun").failUnfinishedRun();

// Pulumi records a stack trace for every promise and resource. Three frames are enough to locate an error.
Error.stackTraceLimit = 3;
