// Makes every TCP connection of this process fail. The addresses in the fixtures belong to no server of the tests.
const { Socket } = require("node:net");

Socket.prototype.connect = function () {
  process.nextTick(() => this.destroy(new Error("The compatibility tests do not allow network connections.")));
  return this;
};
