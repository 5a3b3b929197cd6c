# The program of the checkout, whose files a benchmark changes on their way to the machines; see variant.ts. It drives the same
# stack and state as the program itself.
name: ha-cluster
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
main: program.ts
