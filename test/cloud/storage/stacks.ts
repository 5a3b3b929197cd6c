import { LabCluster } from "../../../dev/harness/cluster.ts";
import { cluster, stackFile } from "../harness/support.ts";
import { WITH_WITNESS } from "../../support/specs.ts";

// Five emulated servers that boot at the same time take longer than the default to answer SSH.
process.env.HA_CLUSTER_SSH_TIMEOUT = "90";

/** Two datacenters and a witness, which keeps the number of emulated servers at five. */
export const stackWithoutStorage = () =>
  stackFile()
    .set("image", "debian-12") // the only image that emulated servers boot
    .set("datacenters", WITH_WITNESS.datacenters)
    .set("appServers.app.flavor", "qemu.small")
    .set("services.web.healthCheck", { path: "/healthz", interval: 3, timeout: 10 });

export const stackWithStorage = () =>
  stackWithoutStorage().set("storage", { size: 1, flavor: "qemu.small" }).set("appServers.app.shared", ["uploads"]);

/** Traffic that emulated application servers can keep up with. */
export const LIGHT_TRAFFIC = {
  perSecond: 0.5,
  of: new LabCluster({ ...cluster.facts, datacenters: ["dc1", "dc2"] }),
};
