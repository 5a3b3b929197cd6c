/*
 * Imported for its side effect by tests, the demo and the benchmarks. The operator's shell may point at a production cloud,
 * Pulumi backend or SSH agent, so these variables are removed before any client or child process can read them.
 */
for (const name of Object.keys(process.env)) {
  if (/^(OS_|PULUMI_|SSH_AUTH_SOCK$)/.test(name)) Reflect.deleteProperty(process.env, name);
}

// Node.js parses these certificates at every start, which takes a quarter of a second for a complete bundle. Only npm
// needs them.
if (process.env.SSL_CERT_FILE && process.env.NODE_EXTRA_CA_CERTS === process.env.SSL_CERT_FILE) {
  process.env.npm_config_cafile ??= process.env.SSL_CERT_FILE;
  delete process.env.NODE_EXTRA_CA_CERTS;
}
