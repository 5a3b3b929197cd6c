name: ha-cluster
description: Highly available keepalived/haproxy clusters over three datacenters, dual stack
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
main: main.js
# Of the keys that a stack sets (docs/configuration.md), only the one that the engine itself has to guard is declared here:
# a declared key has to be there, and the engine's word for a missing one doesn't say what to write.
config:
  ha-cluster:rootSecret:
    type: string
    secret: true
    description: Everything secret of the stack is derived from it; 32 characters or more
