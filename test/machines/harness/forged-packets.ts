import { type Ip, parseIp } from "../../../core/config/ip.ts";
import type { VrrpAdvertSettings } from "../../../core/tiers/balancer/diff/adverts.ts";
import type { ExternalClient } from "./load-balancers.ts";
import { type ShellResult, run } from "./shell.ts";

/** The header fields of a spoofed packet. */
export interface ForgedHeaders {
  /** The destination MAC address. */
  to: string;
  source: string;
  destination: string;
  /** The TTL or hop limit. Only an on-link sender can deliver 255, because every router decrements it. */
  hops: number;
}

const PROTOCOL = { icmp: 1, tcp: 6, icmp6: 58, vrrp: 112 };

/** Ethernet frame with a VRRPv3 advert (RFC 5798 section 5) of the highest priority that a server may have. */
export function forgeVrrpAdvert(
  { routerId, addresses }: Pick<VrrpAdvertSettings, "routerId" | "addresses">,
  forged: ForgedHeaders,
): Buffer {
  const head = Buffer.from([0x31, routerId, 254, addresses.length, 0, 30, 0, 0]);
  return buildFrame(forged, PROTOCOL.vrrp, Buffer.concat([head, ...addresses.map(addressBytes)]), 6);
}

/** A router advertisement with high preference (RFC 4191) and a prefix for address autoconfiguration. */
export function forgeRouterAdvertisement(forged: ForgedHeaders): Buffer {
  const [HIGH, seconds] = [0x08, [0x07, 0x08]];
  const head = Buffer.from([134, 0, 0, 0, 64, HIGH, ...seconds, ...Array<number>(8).fill(0)]);
  const prefix = Buffer.from([3, 4, 64, 0xc0, 0, 0, ...seconds, 0, 0, ...seconds, 0, 0, 0, 0]);
  return buildFrame(forged, PROTOCOL.icmp6, Buffer.concat([head, prefix, addressBytes("2001:db8:bad::")]), 2);
}

/** A TCP SYN (RFC 9293 section 3.1) whose handshake is never completed. */
export function forgeTcpSyn(port: number, forged: ForgedHeaders, sourcePort = 49_152): Buffer {
  const [from, to] = [Buffer.alloc(2), Buffer.alloc(2)];
  from.writeUInt16BE(sourcePort);
  to.writeUInt16BE(port);
  const SYN = [0x50, 0x02];
  const segment = Buffer.concat([from, to, Buffer.alloc(8), Buffer.from([...SYN, 0xff, 0xff, 0, 0, 0, 0])]);
  return buildFrame(forged, PROTOCOL.tcp, segment, 16);
}

/** Sends each frame eight times per second from the client. */
export function sendFrames(client: ExternalClient, frames: readonly Buffer[], seconds: number): Promise<ShellResult> {
  const [file, args] = client.wrapCommand(...sendFramesCommand(frames, seconds, "eth0"));
  return run([file, ...args]);
}

/** Returns a command that sends each frame eight times per second on `device`. */
export function sendFramesCommand(frames: readonly Buffer[], seconds: number, device: string): string[] {
  const script = `
    use Socket;
    my ($device, $rounds, @frames) = @ARGV;
    open(my $file, "<", "/sys/class/net/$device/ifindex") or die "no $device: $!";
    my $place = pack("S n i S C C a8", 17, 0, <$file> + 0, 0, 0, 6, "");
    socket(my $socket, 17, SOCK_RAW, 0) or die "no socket: $!";
    for (1 .. $rounds) {
        send($socket, pack("H*", $_), 0, $place) or die "not sent: $!" for @frames;
        select(undef, undef, undef, 0.125);
    }`;
  return ["perl", "-e", script, device, `${seconds * 8}`, ...frames.map((each) => each.toString("hex"))];
}

/** @param checksumOffset the position of the checksum in the payload */
function buildFrame(
  { to, source, destination, hops }: ForgedHeaders,
  protocol: number,
  payload: Buffer,
  checksumOffset: number,
): Buffer {
  const endpoints = Buffer.concat([addressBytes(source), addressBytes(destination)]);
  const isIpv6 = source.includes(":");
  const pseudo = Buffer.alloc(isIpv6 ? 8 : 4);
  pseudo.writeUInt16BE(payload.length, pseudo.length - (isIpv6 ? 6 : 2));
  pseudo[pseudo.length - (isIpv6 ? 1 : 3)] = protocol;
  payload.writeUInt16BE(
    checksum(protocol === PROTOCOL.icmp ? payload : Buffer.concat([endpoints, pseudo, payload])),
    checksumOffset,
  );
  const header = isIpv6
    ? Buffer.from([0x60, 0, 0, 0, 0, payload.length, protocol, hops])
    : Buffer.from([0x45, 0xc0, 0, 20 + payload.length, 0, 0, 0, 0, hops, protocol, 0, 0]);
  if (!isIpv6) header.writeUInt16BE(checksum(Buffer.concat([header, endpoints])), 10);
  const link = Buffer.from(`${to.replaceAll(":", "")}020000000bad${isIpv6 ? "86dd" : "0800"}`, "hex");
  return Buffer.concat([link, header, endpoints, payload]);
}

function checksum(data: Buffer): number {
  let sum = 0;
  for (let index = 0; index < data.length; index += 2) sum += (data[index]! << 8) + (data[index + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

function addressBytes(address: string): Buffer {
  const { family, value } = parseIp(address) as Ip;
  return Buffer.from(value.toString(16).padStart(family === "ipv4" ? 8 : 32, "0"), "hex");
}
