// As ../../../main.js.
require("../../../startup");
module.exports = require("./program.ts");
