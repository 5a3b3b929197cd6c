// @pulumi/pulumi loads a TypeScript compiler and half of npm for serializing functions, which only dynamic providers ask for: that was half of the
// time until the program begins. They are loaded when they are first called.
const Module = require("node:module");

for (const name of ["serializeClosure", "codePaths"]) {
  const path = require.resolve(`@pulumi/pulumi/runtime/closure/${name}`);
  const standIn = new Module(path);
  const real = () => {
    if (require.cache[path] === standIn) delete require.cache[path];
    return require(path);
  };
  standIn.exports = new Proxy(
    {},
    {
      get:
        (_, key) =>
        (...args) =>
          real()[key](...args),
    },
  );
  standIn.loaded = true;
  require.cache[path] ??= standIn;
}
