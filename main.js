// The entry point for the `pulumi` CLI.
require("./program/startup");
module.exports = require("./index.ts");
