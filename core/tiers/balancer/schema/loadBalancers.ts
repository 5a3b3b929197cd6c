import { docs, section, text } from "../../../base/fields.ts";
import { buildServerSchemaFields } from "../../../base/serverFields.ts";

export const loadBalancersSchema = section("a map with the load balancers' flavor", "{ flavor: m1.small }", {
  ...buildServerSchemaFields("the load balancers", {
    resizing: "Nova resizes one load balancer at a time, while another one holds the VIPs",
  }),
  packages: section("a map of package versions", "{ haproxy: 2.6.12-1+deb12u3 }", {
    haproxy: text("the version of a Debian package", "2.6.12-1+deb12u3").optional().register(docs, {
      description:
        "[Pins the version](change-a-cluster.md#upgrade-haproxy-and-keepalived) of the `haproxy` package. [`ha-cluster patch`](patch-servers.md) does not update a pinned package. A certificate renewal does not revert a version that you installed manually",
      default: "not pinned",
      limits: "a version that `apt-cache policy haproxy` lists on the server",
      effect: "handover",
    }),
    keepalived: text("the version of a Debian package", '"1:2.2.7-1+b2"').optional().register(docs, {
      description: "Pins the version of the `keepalived` package, as `packages.haproxy` does for HAProxy",
      default: "not pinned",
      limits: "a version that `apt-cache policy keepalived` lists on the server",
      effect: "handover",
    }),
  }).prefault({}),
}).prefault({});
