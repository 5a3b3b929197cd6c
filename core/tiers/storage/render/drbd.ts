import type { StoragePlan } from "../../../plan/servers.ts";
import { DRBD_RESOURCE, STORAGE_PORTS } from "../storage.ts";

/** Renders drbd.conf for DRBD 8.4, the version in Debian's kernel. DRBD 9 has different fence handlers. */
export function renderDrbdConfig({ servers }: StoragePlan): string {
  const hosts = servers
    .filter(({ volume }) => volume)
    .map(
      ({ hostname, internal }) => `    on ${hostname} {\n        address ${internal}:${STORAGE_PORTS.drbd};\n    }\n`,
    );
  return `global {
    usage-count no;
}

resource ${DRBD_RESOURCE.name} {
    device ${DRBD_RESOURCE.device};
    disk ${DRBD_RESOURCE.disk};
    meta-disk internal;
    net {
        protocol C;
        ping-timeout 30; # tenths of a second
    }
    disk {
        fencing resource-and-stonith;
        c-min-rate 10M;
        c-fill-target 1M;
    }
    handlers {
        # If crm-fence-peer.sh times out, DRBD resumes I/O without confirmed fencing.
        # Keep both timeouts well above stonith-watchdog-timeout.
        fence-peer "/usr/lib/drbd/crm-fence-peer.sh --timeout 300 --dc-timeout 300";
        after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh";
    }
${hosts.join("")}}
`;
}
