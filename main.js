// What `pulumi` runs.
require("./startup");
module.exports = require("./index.ts");
