name: ha-cluster
description: Highly available keepalived/haproxy clusters over three datacenters, dual stack
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
    # Pulumi's library allocates many short-lived objects. A large young generation avoids copying them.
    nodeargs: --max-semi-space-size=64
main: main.js
# Older versions hold the stack's lock for minutes after a failed delete, or indefinitely with many servers.
requiredPulumiVersion: ">=3.274.0"
# Only the key that Pulumi must keep secret is declared here; docs/configuration.md lists all keys.
# Pulumi requires every declared key, and its error for a missing key does not explain the expected value.
config:
  ha-cluster:rootSecret:
    type: string
    secret: true
    description: Everything secret of the stack is derived from it; 32 characters or more
