/*
 * Imported for its side effect by tests, the demo and the benchmarks. The operator's shell may point at a production cloud
 * or Pulumi backend, so these variables are removed before any client or child process can read them.
 */
for (const name of Object.keys(process.env)) {
  if (/^(OS|PULUMI)_/.test(name)) Reflect.deleteProperty(process.env, name);
}
