import type { StoragePlan } from "../../../plan/servers.ts";
import { DRBD_RESOURCE, STORAGE_MOUNT_POINT, STORAGE_TIMERS } from "../storage.ts";

/**
 * Renders Pacemaker's configuration (CIB). A push merges it into the live CIB by element ID, which keeps the
 * constraints of DRBD's fence handler. Names and addresses are validated, and need no XML escaping.
 *
 * nfs.ts sets the NFS state directory. The nfsserver agent's `nfs_shared_infodir` is not used, because on Debian 12 the agent
 * leaves nfsdcld running, which keeps that directory busy.
 */
export function renderPacemakerConfig({ servers, vip }: StoragePlan): string {
  const quorumNode = servers.find(({ volume }) => !volume)!;
  const banFromQuorumNode = (resource: string): string =>
    `<rsc_location id="ha-cluster-${resource}-on-data-nodes" rsc="${resource}" node="${quorumNode.hostname}" score="-INFINITY" resource-discovery="never"/>`;
  return indentXml(`<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0">
    <configuration>
    <crm_config>
    ${renderAttributes("cluster_property_set", "cib-bootstrap-options", {
      "stonith-enabled": true,
      "have-watchdog": true,
      "stonith-watchdog-timeout": `${STORAGE_TIMERS.fencing}s`,
      // With "stop", a partitioned primary stays up during a DC election, which can outlast stonith-watchdog-timeout.
      "no-quorum-policy": "suicide",
    })}
    </crm_config>
    <nodes/>
    <resources>
    <clone id="drbd-clone">
    ${renderAttributes("meta_attributes", "drbd-clone-meta", {
      promotable: true,
      "promoted-max": 1,
      "promoted-node-max": 1,
      "clone-max": 2,
      "clone-node-max": 1,
      notify: true,
    })}
    <primitive id="drbd" class="ocf" provider="linbit" type="drbd">
    ${renderAttributes("instance_attributes", "drbd-params", { drbd_resource: DRBD_RESOURCE.name })}
    <operations>
    <op id="drbd-monitor-promoted" name="monitor" interval="29s" role="Promoted"/>
    <op id="drbd-monitor-unpromoted" name="monitor" interval="31s" role="Unpromoted"/>
    </operations>
    </primitive>
    </clone>
    <group id="nfs-service">
    ${renderPrimitive("mount", "Filesystem", {
      device: DRBD_RESOURCE.device,
      directory: STORAGE_MOUNT_POINT,
      fstype: "ext4",
      options: "noatime,nodev,nosuid",
    })}
    ${renderPrimitive("vip", "IPaddr2", {
      ip: vip,
      cidr_netmask: 32,
      nic: quorumNode.internalInterface,
    })}
    ${renderPrimitive("nfs", "nfsserver", { nfsv4_only: true, nfs_no_notify: true })}
    ${renderVolumeCheck()}
    </group>
    </resources>
    <constraints>
    ${banFromQuorumNode("drbd-clone")}
    ${banFromQuorumNode("nfs-service")}
    <rsc_colocation id="ha-cluster-nfs-on-primary" rsc="nfs-service" with-rsc="drbd-clone" with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="ha-cluster-promote-before-nfs" first="drbd-clone" first-action="promote" then="nfs-service" then-action="start"/>
    </constraints>
    <rsc_defaults>
    ${renderAttributes("meta_attributes", "rsc-defaults", { "resource-stickiness": 200, "failure-timeout": "10min" })}
    </rsc_defaults>
    <op_defaults>
    ${renderAttributes("meta_attributes", "op-defaults", { timeout: "120s" })}
    </op_defaults>
    </configuration>
    <status/>
    </cib>`);
}

type CibAttributes = Record<string, string | number | boolean>;

/**
 * Fences the primary if its volume hangs. It reads the backing device, because a read through DRBD also blocks while
 * the peer is being fenced. A clean stop is not attempted, since it would hang too.
 *
 * The agent reports a failed read only in a node attribute that nothing uses, so Pacemaker's timeout must expire before
 * the agent's. I/O errors are left to DRBD, which detaches the volume. The check is the last member of its group, so
 * that adding it to a running cluster restarts nothing.
 */
function renderVolumeCheck(): string {
  const { volumeRead } = STORAGE_TIMERS;
  const parameters = { drives: DRBD_RESOURCE.disk, io_timeout: 2 * volumeRead };
  return renderPrimitive(
    "volume",
    "storage-mon",
    parameters,
    `interval="20s" timeout="${volumeRead}s" on-fail="fence"`,
  );
}

function renderPrimitive(id: string, agent: string, parameters: CibAttributes, monitor = 'interval="30s"'): string {
  return `<primitive id="${id}" class="ocf" provider="heartbeat" type="${agent}">
    ${renderAttributes("instance_attributes", `${id}-params`, parameters)}
    <operations>
    <op id="${id}-monitor" name="monitor" ${monitor}/>
    </operations>
    </primitive>`;
}

function renderAttributes(tag: string, id: string, attributes: CibAttributes): string {
  const pairs = Object.entries(attributes).map(
    ([name, value]) => `<nvpair id="${id}-${name}" name="${name}" value="${String(value)}"/>`,
  );
  return `<${tag} id="${id}">${pairs.join("")}</${tag}>`;
}

/** Puts each tag on its own indented line, so that `pulumi preview --diff` shows only the changed settings. */
function indentXml(xml: string): string {
  let [text, depth] = ["", 0];
  for (const [tag] of xml.matchAll(/<[^>]+>/g)) {
    if (tag.startsWith("</")) depth--;
    text += `${"  ".repeat(depth)}${tag}\n`;
    if (!tag.startsWith("</") && !tag.endsWith("/>")) depth++;
  }
  return text;
}
