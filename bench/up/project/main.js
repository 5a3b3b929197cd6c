// As ../../../main.js.
require("tsx/cjs");
require("../../../deferred");
require("../../../traces");
module.exports = require("./program.ts");
