// As ../../../main.js.
require("../../../program/startup");
module.exports = require("./program.ts");
