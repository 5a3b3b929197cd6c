name: ha-cluster
description: Highly available keepalived/haproxy clusters over three datacenters, dual stack
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
    # Most of what Pulumi's library makes is dropped at once: in a young generation this large it is never copied.
    nodeargs: --max-semi-space-size=64
main: main.js
# An older one goes on for minutes after a delete that failed, and with many servers for ever, holding the lock.
requiredPulumiVersion: ">=3.274.0"
# Of the keys that a stack sets (docs/configuration.md), only the one that the engine itself has to guard is declared here:
# a declared key has to be there, and the engine's word for a missing one doesn't say what to write.
config:
  ha-cluster:rootSecret:
    type: string
    secret: true
    description: Everything secret of the stack is derived from it; 32 characters or more
