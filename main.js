// What `pulumi` runs.
require("./program/startup");
module.exports = require("./index.ts");
