import { docs, section, text } from "../../../base/fields.ts";
import { buildServerSchemaFields } from "../../../base/serverFields.ts";

export const loadBalancersSchema = section("a map with the load balancers' flavor", "{ flavor: m1.small }", {
  ...buildServerSchemaFields(),
  packages: section("a map of package versions", "{ haproxy: 2.6.12-1+deb12u3 }", {
    haproxy: text("the version of a Debian package", "2.6.12-1+deb12u3").optional().register(docs, {
      description: "[Pins](upgrade.md#patch-the-servers) the version of HAProxy",
      default: "not pinned",
      limits: "a version that `apt-cache policy haproxy` lists on the server",
      effect: "handover",
    }),
    keepalived: text("the version of a Debian package", '"1:2.2.7-1+b2"').optional().register(docs, {
      description: "Pins the version of keepalived",
      default: "not pinned",
      limits: "a version that `apt-cache policy keepalived` lists on the server",
      effect: "handover",
    }),
  }).prefault({}),
}).prefault({});
