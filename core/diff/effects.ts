import { APP_EFFECTS } from "../tiers/app/effects";
import { existing, IMAGE, type KeyEffect, wayTo } from "../base/effect";
import { BACKUP_EFFECTS } from "../tiers/backup/schema";
import { ENGINE_EFFECTS } from "../tiers/database/schema";
import { STORE_EFFECTS } from "../tiers/store/schema";
import { ACCESS_EFFECTS } from "../tiers/database/users/schema";

/** By key, `<name>` for a name that the operator chooses; complete (test/unit/core/diff/effects.test.ts). */
export const EFFECTS: Record<string, KeyEffect> = {
  customer: {
    effect: "refused",
    words:
      "unless `clusterName` keeps the first name: then names in the cloud and of haproxy's servers change, load balancers hand over and applications restart. Renaming the stack alone changes nothing",
  },
  clusterName: {
    effect: "refused",
    words: "server groups and the cluster of databases keep their first name for life",
  },

  "machines.source": { effect: "refused", words: "another source is another stack" },
  "machines.privateKey": existing("nothing", "it logs in; the hosts must accept it first"),
  "machines.configureIpv6": existing("handover", "the hosts' own IPv6 addresses become ours, or theirs again"),
  "machines.acceptLostRules": existing("nothing", "it is only read for hosts that have not been taken over yet"),
  "machines.loadBalancers.<name>.hostname": existing("handover", "the name in keepalived.conf"),
  "machines.loadBalancers.<name>.release": existing("handover", "the files are written for that release"),
  "machines.loadBalancers.<name>.external.ipv4": existing(
    "handover",
    "it says what the host has; change it there first, with keepalived stopped",
  ),
  "machines.loadBalancers.<name>.external.ipv6": existing("handover", "as part of the IPv6 rollout"),
  "machines.loadBalancers.<name>.internal": existing(
    "handover",
    "it says what the host has; change it there first, with keepalived stopped",
  ),
  ...wayTo("machines.loadBalancers.<name>", "handover"),

  "datacenters.<name>.availabilityZone": {
    effect: "replace",
    words:
      "nothing if Nova says that its servers stand there already, as when a provider renames its zones. Servers that `mayReplace` names move, to a zone that no other of their kind stands in by then, or that has room for one more; otherwise refused",
  },
  "datacenters.<name>.slot": { effect: "refused", words: "where servers stand: a slot is for life" },
  "datacenters.<name>.witness": {
    effect: "refused",
    words: "where servers stand: the datacenter leaves in one run, and comes in the next; see [A witness](witness.md)",
  },
  "quorumRisk.acceptedBy": { effect: "nothing", words: "" },
  "quorumRisk.on": { effect: "nothing", words: "" },

  "external.network": {
    effect: "refused",
    words: "the load balancers' ports are on it; another network is another stack",
  },
  "external.ipv4.cidr": {
    effect: "handover",
    words:
      "to another subnet of the same network: load balancers have both addresses, then the new ones alone. [In one run](change-a-cluster.md#another-external-network)",
  },
  "external.ipv4.gateway": { effect: "handover", words: "the default route of the load balancers" },
  "external.ipv4.loadBalancers": {
    effect: "handover",
    words:
      "load balancers have both addresses, then the new ones alone; the way that SSH takes moves with them. Refused where one of them would get another's: in two runs",
  },
  "external.ipv4.former": { effect: "nothing", words: "it only says which VIPs are allowed" },
  "external.ipv6.prefix": {
    effect: "handover",
    words: "where it comes or goes, with the VIPs' `ipv6`; another prefix is the same as another `external.ipv4.cidr`",
  },
  "external.ipv6.gateway": { effect: "handover", words: "the default route of the load balancers" },
  "external.ipv6.firstSubnet": { effect: "handover", words: "the same as `external.ipv4.loadBalancers`" },
  "external.ipv6.former": { effect: "nothing", words: "it only says which VIPs are allowed" },
  "external.reserveVips": { effect: "nothing", words: "ports at no server come or go" },
  "external.vipRanges": { effect: "nothing", words: "it only says which VIPs are allowed" },
  "internal.cidr": {
    effect: "handover",
    words:
      "to one that contains it: [all addresses stay](change-a-cluster.md#a-larger-internal-network), and databases and applications restart nothing. Any other one is refused",
  },
  "internal.builtAs": { effect: "refused", words: "addresses are counted from it, for life" },
  "internal.vip": {
    effect: "restart",
    words:
      "load balancers have both; then databases and applications are told, one after the other; then load balancers have the new one alone. [In one run](change-a-cluster.md#what-both-sides-must-agree-on)",
  },

  "vips.<name>.ipv4": { effect: "handover", words: "who still asks for an address that goes gets no answer" },
  "vips.<name>.ipv6": { effect: "handover", words: "the same; the IPv6 rollout is this" },
  "vips.<name>.primary": {
    effect: "handover",
    words: "the instance of the internal network keeps load balancers together; clients notice nothing",
  },
  "vips.<name>.advertised": { effect: "handover", words: "the same" },

  "services.<name>.vips": { effect: "handover", words: "" },
  "services.<name>.http": { effect: "handover", words: "who still asks for the old port gets no answer" },
  "services.<name>.https": { effect: "handover", words: "the same" },
  "services.<name>.tcp": { effect: "handover", words: "the same" },
  "services.<name>.certificate": { effect: "handover", words: "" },
  "services.<name>.servers": {
    effect: "handover",
    words:
      "if at least one server of the group stands; refused where all would be new: first add the group, `pulumi up`, deploy there",
  },
  "services.<name>.healthCheck": {
    effect: "handover",
    words:
      "servers that do not answer the new one as it wants are out; refused by the push where none does. Can be changed together with the release",
  },
  "services.<name>.healthCheck.path": { effect: "handover", words: "the same" },
  "services.<name>.healthCheck.host": { effect: "handover", words: "the same" },
  "services.<name>.healthCheck.status": { effect: "handover", words: "the same" },
  "services.<name>.healthCheck.interval": {
    effect: "handover",
    words: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.timeout": {
    effect: "handover",
    words: "the push is refused if no server responds in time",
  },
  "services.<name>.healthCheck.rise": {
    effect: "handover",
    words: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.fall": {
    effect: "handover",
    words: "a server drains correspondingly longer before it is stopped",
  },
  "services.<name>.hosts": {
    effect: "handover",
    words: "who asks for a name that goes gets another service, or a 404",
  },
  "services.<name>.paths": { effect: "handover", words: "the same" },
  "services.<name>.redirect": { effect: "handover", words: "" },
  "services.<name>.timeouts.server": { effect: "handover", words: "" },
  "services.<name>.timeouts.tunnel": { effect: "handover", words: "" },
  "services.<name>.timeouts.queue": { effect: "handover", words: "" },
  "services.<name>.maxConnectionsPerServer": { effect: "handover", words: "open connections are kept" },
  "services.<name>.maxUploadsPerClient": { effect: "handover", words: "uploads in progress continue" },
  "services.<name>.underscoresInHeaders": {
    effect: "handover",
    words: "where the load balancers' haproxy is of 2.4 or newer; else nothing",
  },
  "services.<name>.trustedProxies": { effect: "handover", words: "" },

  "clients.connections": { effect: "handover", words: "connections that are open stay so" },
  "clients.abortOnClose": { effect: "handover", words: "" },
  "clients.unlimited": { effect: "handover", words: "" },

  "certificates.<name>.certificate": { effect: "handover", words: "" },
  "certificates.<name>.privateKey": { effect: "handover", words: "" },

  "loadBalancers.flavor": {
    effect: "stop",
    words: "Nova resizes one load balancer after the other; the VIPs are elsewhere meanwhile",
  },
  "loadBalancers.image": IMAGE,
  "loadBalancers.packages.haproxy": { effect: "handover", words: "" },
  "loadBalancers.packages.keepalived": { effect: "handover", words: "" },
  ...APP_EFFECTS,
  ...STORE_EFFECTS,
  "database.engine": {
    effect: "refused",
    words: "data don't move by themselves: build another stack, and bring them there",
  },
  ...ENGINE_EFFECTS,
  "database.port": {
    effect: "restart",
    words:
      "load balancers listen on both; then applications are told, one after the other; then load balancers forget the old one. [In one run](change-a-cluster.md#what-both-sides-must-agree-on)",
  },
  "database.readPort": {
    effect: "restart",
    words:
      "load balancers listen there, and the writer answers at the old one; then applications are told, one after the other; then load balancers forget the old one",
  },
  ...ACCESS_EFFECTS,
  "database.flavor": {
    effect: "stop",
    words:
      "Nova resizes one database after the other, only while the others are synced; sessions to the one that writes end",
  },

  "database.image": {
    effect: "replace",
    words:
      "of the databases that `mayReplace` names, one after the other, only while the others are synced; refused where the image is of another Debian release, unless the engine can go there",
  },
  ...BACKUP_EFFECTS,

  "vrrp.advertInterval": { effect: "handover", words: "" },
  "vrrp.firstRouterId": { effect: "handover", words: "all that are not written follow it; as below" },
  "vrrp.routerIds.ipv4": {
    effect: "handover",
    words: "all at once in two steps, so that one of the three always stays, which keeps the group together",
  },
  "vrrp.routerIds.ipv6": { effect: "handover", words: "the same" },
  "vrrp.routerIds.internal": { effect: "handover", words: "the same" },
  "vrrp.version": { effect: "handover", words: "" },
  "vrrp.authentication": { effect: "handover", words: "" },
  "vrrp.password": { effect: "handover", words: "" },
  "vrrp.transport": {
    effect: "handover",
    words:
      "in two steps, as router ids; with IPv6 in one, as that instance always speaks by unicast. On hosts that somebody else built it is refused on IPv4 alone",
  },

  "ssh.user": {
    effect: "reload",
    words:
      "each server that runs lets the new user in, by the old one's login; [the old one stays](change-a-cluster.md#another-user) until you remove it",
  },
  "ssh.allowedFrom": { effect: "reload", words: "the machine that runs `pulumi up` must stay in it" },
  "ssh.authorizedKeys.<name>": {
    effect: "reload",
    words:
      "every server lets it in, or does no longer; [who is logged in stays so](turn-over-secrets.md#add-or-remove-an-operators-ssh-key)",
  },
  "monitoring.from": {
    effect: "handover",
    words: "haproxy listens on the load balancers' external addresses, too, or no longer",
  },
  "interfaces.external": {
    effect: "refused",
    words: "by each machine that has no such interface; the image decides how they are called",
  },
  "interfaces.internal": { effect: "refused", words: "the same" },
  "interfaces.server": { effect: "refused", words: "the same" },
  image: IMAGE,
  nameservers: { effect: "reload", words: "" },
  mayDelete: { effect: "nothing", words: "by itself" },
  mayReplace: {
    effect: "nothing",
    words: "by itself: those that it names are replaced where `image` or a zone asks for that",
  },
  mayDestroy: { effect: "nothing", words: "by itself" },
  "secretVersions.databasePassword": {
    effect: "restart",
    words:
      "databases and stores accept both passwords; applications are told the new one, one after the other; then those refuse the old one. With `database.tls` certificates go with it, and databases restart. [In one run](turn-over-secrets.md#rotate-the-database-password)",
  },
  "secretVersions.sshKey": {
    effect: "reload",
    words:
      "each server lets the new key in, by the old one's login; when all do, each forgets the old one. [In one run](turn-over-secrets.md#rotate-the-deployment-ssh-key)",
  },
  "secretVersions.hostKeys": {
    effect: "reload",
    words:
      "each server shows the new one beside the old one; when all do, the old ones go. [In one run](turn-over-secrets.md#rotate-the-host-keys)",
  },
  "secretVersions.vrrpPassword": {
    effect: "handover",
    words:
      "an instance without a password keeps load balancers together meanwhile. Refused where there is none: on hosts that somebody else built, with IPv4 alone",
  },
  rootSecret: {
    effect: "restart",
    words:
      "every secret is made anew, as by another number of each in `secretVersions`. Refused unless `formerRootSecret` has the old one. [In one run](turn-over-secrets.md#rotate-the-root-secret)",
  },
  formerRootSecret: { effect: "nothing", words: "by itself" },
};
