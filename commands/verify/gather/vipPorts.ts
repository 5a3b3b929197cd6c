import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { tryConnect } from "../../../clients/tryConnect.ts";
import { SERVER_SCRIPTS_DIR } from "../../../core/base/file.ts";
import { listVipPorts } from "../../../core/hosts/plan/ownConfig/planOwnHaproxy.ts";
import type { SshClient } from "../../../clients/ssh/sshClient.ts";
import { readSshTimeout } from "../../../clients/ssh/sshTimeout.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";

/** The result of connecting to one port of a VIP. */
export interface VipPortProbe {
  address: string;
  port: number;
  /** `internal` means that only the load balancers can connect, and `no-ipv6` that this machine cannot try. */
  result: "open" | "internal" | "unreachable" | "no-ipv6";
}

/** Connects to each VIP port in the operator's own haproxy.cfg. Such stacks have no URLs to request. */
export async function probeVipPorts(
  fleet: Pick<SshClient, "run">,
  machines: readonly DeployedMachine[],
): Promise<VipPortProbe[]> {
  const balancers = machines.filter((machine) => filesOf(machine).usesOwnConfig);
  const endpoints = new Map(balancers.flatMap(listVipEndpoints).map((each) => [each.join(" "), each]));
  const probes = await Promise.all(
    [...endpoints.values()].map(async ([address, port]) => ({ address, port, result: await probePort(address, port) })),
  );
  const failed = probes.filter(({ result }) => result === "unreachable");
  if (failed.length === 0) return probes;
  const script = failed.map(
    ({ address, port }, index) => `echo ${index} "$(${SERVER_SCRIPTS_DIR}/ask.sh tcp ${address} ${port} 3)" &`,
  );
  const answers = await Promise.all(balancers.map(({ name }) => fleet.run(name, `${script.join("\n")} wait`)));
  const outputs = answers.filter(({ code }) => code === 0).map(({ stdout }) => stdout.split("\n"));
  for (const [index, probe] of failed.entries())
    if (outputs.length > 0 && outputs.every((lines) => lines.includes(`${index} open`))) probe.result = "internal";
  return probes;
}

function listVipEndpoints(machine: DeployedMachine): [address: string, port: number][] {
  const { haproxy, vipAddresses } = filesOf(machine);
  return vipAddresses.flatMap((vip) => listVipPorts(haproxy, vip).map((port): [string, number] => [vip, port]));
}

async function probePort(address: string, port: number): Promise<VipPortProbe["result"]> {
  if ((await tryConnect({ host: address, port }, readSshTimeout())) === undefined) return "open";
  return address.includes(":") && !(await hasPublicIpv6Route(address)) ? "no-ipv6" : "unreachable";
}

/**
 * Connecting a UDP socket selects a route and a source address without sending anything. The TCP error is not enough,
 * because a distant router without a route to the VIP also causes ENETUNREACH.
 */
async function hasPublicIpv6Route(address: string): Promise<boolean> {
  await using socket = createSocket("udp6");
  try {
    socket.connect(9, address);
    await once(socket, "connect");
    return /^[23]\w{3}:/.test(socket.address().address);
  } catch {
    return false;
  }
}
