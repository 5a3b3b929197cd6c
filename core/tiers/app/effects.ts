import { existing, IMAGE, type KeyEffect, wayTo } from "../../base/effect";

/** What changing a key of a group does to a cluster that runs. */
export const APP_EFFECTS: Record<string, KeyEffect> = {
  "appServers.<name>.runtime": {
    effect: "refused",
    words: "its release is one of that runtime. A group of its own for the other one, then the services go there",
  },
  "appServers.<name>.release": {
    effect: "restart",
    words:
      "each server in turn runs the new one when its requests are answered; where that does not load or answer, the old one goes on and `up` stops there. Without the line they keep what they run",
  },
  "appServers.<name>.keepReleases": {
    effect: "reload",
    words:
      "nothing restarts; with fewer, each server deletes its oldest releases at once, but for the one that runs and the one before",
  },
  "appServers.<name>.workers.<name>": {
    effect: "reload",
    words: "each server restarts it, or stops one that is gone; it restarts with every release, too",
  },
  "appServers.<name>.migrate": { effect: "nothing", words: "by itself: it is run with the next release" },
  "appServers.<name>.environment.<name>": {
    effect: "restart",
    words: "each application restarts with it, one after the other, when its requests are answered",
  },
  "appServers.<name>.secrets.<name>": { effect: "restart", words: "the same" },
  "appServers.<name>.uses": {
    effect: "restart",
    words: "each application restarts with the variables of those stores, one after the other, when they serve",
  },
  "appServers.<name>.readsPasswordFile": {
    effect: "restart",
    words:
      "each application restarts, one after the other, with `DATABASE_PASSWORD_FILE` in the place of `DATABASE_PASSWORD`, or the reverse. Its release has to read that, and may come in the same run",
  },
  "appServers.<name>.processes": {
    effect: "restart",
    words:
      "each application restarts with it, one after the other. Where they answer more requests, load balancers send more when all do; where fewer, load balancers send fewer before. [In one run](change-a-cluster.md#what-both-sides-must-agree-on)",
  },
  "appServers.<name>.threads": { effect: "restart", words: "the same" },
  "appServers.<name>.port": {
    effect: "restart",
    words:
      "each server listens on the new port and redirects the old one to it; when all do, load balancers hand over and are told; then the redirects go. Refused of `hosts`, whose firewall is theirs: a group of its own for the other port",
  },
  "appServers.<name>.perDatacenter": {
    effect: "come and go",
    words: "new servers take the release that their group runs from a neighbour before anybody asks them",
  },
  "appServers.<name>.flavor": {
    effect: "stop",
    words: "Nova resizes one server after the other, when its requests are answered",
  },
  "appServers.<name>.image": IMAGE,
  "appServers.<name>.slots": { effect: "refused", words: "where servers stand: a slot is for life" },
  "appServers.<name>.serversNamed": {
    effect: "refused",
    words: "servers have their names for life. Written when the group gets another name, it has them stay who they are",
  },
  "appServers.<name>.addresses": existing(
    "handover",
    "the servers themselves are not touched. [To `hosts` and back](change-a-cluster.md#applications-on-hosts-that-exist) in one run",
  ),
  "appServers.<name>.hosts.<name>.datacenter": existing("restart", "the application is told its datacenter"),
  "appServers.<name>.hosts.<name>.release": existing("nothing", "the push refuses a host that is none of it"),
  "appServers.<name>.hosts.<name>.internal": existing(
    "refused",
    "load balancers ask there: take the host out, `pulumi up`, and add it with the new address",
  ),
  ...wayTo("appServers.<name>.hosts.<name>", "restart"),
};
