import { keyEffect, IMAGE_EFFECT, type KeyEffect, sshKeyEffects } from "../../base/effect";

/** What changing each key of an application group does to a running cluster. */
export const APP_EFFECTS: Record<string, KeyEffect> = {
  "appServers.<name>.runtime": {
    effect: "refused",
    details: "A release is built for one runtime. Add a group with the new runtime, then point the services to it",
  },
  "appServers.<name>.release": {
    effect: "restart",
    details:
      "Servers drain and switch to the new release one at a time. If it fails to load or answer, that server keeps the old release and `up` stops. If the key is removed, servers keep their current release",
  },
  "appServers.<name>.keepReleases": {
    effect: "reload",
    details:
      "Nothing restarts. With a lower number, each server immediately deletes its oldest releases, except the current and the previous one",
  },
  "appServers.<name>.workers.<name>": {
    effect: "reload",
    details: "Each server restarts a changed worker and stops a removed one. Workers also restart with every release",
  },
  "appServers.<name>.migrate": { effect: "nothing", details: "The command runs with the next release" },
  "appServers.<name>.environment.<name>": {
    effect: "restart",
    details: "Applications drain and restart one at a time",
  },
  "appServers.<name>.secrets.<name>": { effect: "restart", details: "Applications drain and restart one at a time" },
  "appServers.<name>.uses": {
    effect: "restart",
    details: "Once the stores are healthy, applications restart one at a time with the stores' variables",
  },
  "appServers.<name>.readsPasswordFile": {
    effect: "restart",
    details:
      "Applications restart one at a time with `DATABASE_PASSWORD_FILE` instead of `DATABASE_PASSWORD`, or the reverse. The release must read that variable, and can be deployed in the same run",
  },
  "appServers.<name>.processes": {
    effect: "restart",
    details:
      "Applications restart one at a time. The load balancers' limit is raised after an increase and lowered before a decrease, [in a single run](change-a-cluster.md#change-a-port-or-another-shared-setting)",
  },
  "appServers.<name>.threads": { effect: "restart", details: "Same as `processes`" },
  "appServers.<name>.port": {
    effect: "restart",
    details:
      "Each server listens on the new port and redirects the old one to it. Then the load balancers hand over and switch, and the redirects are removed. Refused for `hosts`, whose firewall is not managed: add a group with the new port instead",
  },
  "appServers.<name>.perDatacenter": {
    effect: "come and go",
    details: "New servers copy the current release from another server of the group before they receive requests",
  },
  "appServers.<name>.flavor": {
    effect: "stop",
    details: "Servers are drained and resized one at a time",
  },
  "appServers.<name>.image": IMAGE_EFFECT,
  "appServers.<name>.slots": { effect: "refused", details: "A server's slot cannot be changed after creation" },
  "appServers.<name>.serversNamed": {
    effect: "refused",
    details:
      "Server names cannot be changed after creation. When you rename a group, set this key to the old name to keep its servers",
  },
  "appServers.<name>.addresses": keyEffect(
    "handover",
    "The application servers are not touched. [Switching to or from `hosts`](change-a-cluster.md#change-existing-application-hosts) takes a single run",
  ),
  "appServers.<name>.hosts.<name>.datacenter": keyEffect(
    "restart",
    "The application restarts with the new datacenter name",
  ),
  "appServers.<name>.hosts.<name>.release": keyEffect(
    "nothing",
    "The push fails if the host runs a different operating system release",
  ),
  "appServers.<name>.hosts.<name>.internal": keyEffect(
    "refused",
    "Load balancers send requests to this address. Remove the host, run `pulumi up`, then add it with the new address",
  ),
  ...sshKeyEffects("appServers.<name>.hosts.<name>", "restart"),
};
