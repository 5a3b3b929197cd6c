# The program of the checkout, whose files a benchmark changes on their way to the machines; see variant.ts. It drives the same
# stack and state as the program itself.
name: ha-cluster
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
    nodeargs: --max-semi-space-size=64
main: program.ts
