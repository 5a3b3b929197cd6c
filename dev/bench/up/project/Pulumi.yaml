# A cluster of which nothing stands, made by stand-ins of the plugins; see ../plugin.ts. No cloud is asked.
name: ha-cluster
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: false
main: program.ts
