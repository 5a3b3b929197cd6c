import {
  networkContainsIp,
  formatIp,
  formatNetwork,
  networkSize,
  parseIp,
  parseNetwork,
  parseAddressRange,
  type IpFamily,
  type Ip,
  type Network,
  type AddressRange,
} from "./ip.ts";
import type { Problem } from "./problems.ts";
import { quote } from "./schema/messages.ts";

/*
 * Parsers for the addresses in a stack file. Each function yields its problems and returns the parsed value, or
 * `undefined` if it is invalid: `const ip = yield* readHostAddress(…)`.
 */

const FAMILY_NAME: Record<IpFamily, string> = { ipv4: "IPv4", ipv6: "IPv6" };
const EXAMPLE_ADDRESS: Record<IpFamily, string> = { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1" };
const EXAMPLE_NETWORK: Record<IpFamily, string> = { ipv4: "203.0.113.0/24", ipv6: "2001:db8:45::/48" };

const EXAMPLE_ADDRESS_RANGE = "203.0.113.11-203.0.113.13";

const LINK_LOCAL = parseNetwork("fe80::/10")!;
const IPV4_MAPPED_RANGE = parseNetwork("::ffff:0:0/96")!;

/** Ranges that cannot be assigned to a server's interface, each with its error message. The first match applies. */
const UNASSIGNABLE_RANGES: [range: Network, what: string][] = (
  [
    ["0.0.0.0/8", "is in the reserved range 0.0.0.0/8"],
    ["127.0.0.0/8", "is a loopback address, which other hosts cannot reach"],
    ["169.254.0.0/16", "is a link-local address, which is not routable"],
    ["224.0.0.0/4", "is a multicast address"],
    ["240.0.0.0/4", "is in the reserved range 240.0.0.0/4"],
    ["::/128", "is the unspecified address"],
    ["::1/128", "is the loopback address, which other hosts cannot reach"],
    ["fe80::/10", "is a link-local address, which is not routable"],
    ["ff00::/8", "is a multicast address"],
  ] as const
).map(([range, what]) => [parseNetwork(range)!, what]);

/** Parses a gateway address. Unlike a host address, an IPv6 gateway may be link-local. */
export function* readGateway(
  path: string,
  text: string | undefined,
  family: IpFamily,
): Generator<Problem, Ip | undefined> {
  const ip = text === undefined ? undefined : parseIp(text);
  return ip?.family === "ipv6" && family === "ipv6" && networkContainsIp(LINK_LOCAL, ip)
    ? ip
    : yield* readHostAddress(path, text, family);
}

/** Parses a single address that can be assigned to a host. */
export function* readHostAddress(
  path: string,
  text: string | undefined,
  family: IpFamily,
): Generator<Problem, Ip | undefined> {
  if (text === undefined) return undefined;
  if (text.includes("/")) {
    const bare = text.slice(0, text.indexOf("/"));
    const hint = parseIp(bare)
      ? `remove the prefix length: ${bare}`
      : `use a single address, for example ${EXAMPLE_ADDRESS[family]}`;
    yield { path, cause: `${quote(text)} has a prefix length; expected a single address`, hint };
    return undefined;
  }
  const ip = yield* readAddressOfFamily(path, text, text, family, EXAMPLE_ADDRESS[family]);
  const unusable = ip && UNASSIGNABLE_RANGES.find(([range]) => networkContainsIp(range, ip));
  if (!unusable) return ip;
  yield {
    path,
    cause: `${quote(text)} ${unusable[1]}`,
    hint: `use a routable unicast ${FAMILY_NAME[family]} address, for example ${EXAMPLE_ADDRESS[family]}`,
  };
  return undefined;
}

/** Parses a network in CIDR notation. The prefix length is required. */
export function* readNetwork(
  path: string,
  text: string | undefined,
  family: IpFamily,
): Generator<Problem, Network | undefined> {
  if (text !== undefined && !text.includes("/") && parseIp(text)?.family === family) {
    yield {
      path,
      cause: `${quote(text)} is a single address; expected a network`,
      hint: `add a prefix length, for example ${EXAMPLE_NETWORK[family]}`,
    };
    return undefined;
  }
  return yield* readNetworkOrAddress(path, text, family);
}

/** Parses a network, optionally restricted to one family. An address without a prefix length is a /32 or /128. */
export function* readNetworkOrAddress(
  path: string,
  text: string | undefined,
  family?: IpFamily,
): Generator<Problem, Network | undefined> {
  if (text === undefined) return undefined;
  const [address = "", length] = text.split("/");
  const example = EXAMPLE_NETWORK[family ?? "ipv4"];
  const ip = yield* readAddressOfFamily(path, address, text, family, example);
  if (!ip) return undefined;
  const network = parseNetwork(text);
  if (!network) {
    const maxLength = ip.family === "ipv4" ? 32 : 128;
    yield {
      path,
      cause: `${quote(text)} has an invalid prefix length`,
      hint: `use a prefix length from 0 to ${maxLength}, for example ${example}`,
    };
    return undefined;
  }
  if (length !== undefined && network.first !== ip.value) {
    yield {
      path,
      cause: `${quote(text)} is not a network: ${address} is an address inside ${formatNetwork(network)}`,
      hint: `use ${formatNetwork(network)} for the whole network, or correct the prefix length`,
    };
    return undefined;
  }
  return network;
}

/** Parses an IPv4 address, a range `first-last`, or a network. A network includes its first and last address. */
export function* readIpv4AddressRange(
  path: string,
  text: string | undefined,
): Generator<Problem, AddressRange | undefined> {
  if (text === undefined) return undefined;
  const ends = text.split("-").map((each) => each.trim());
  if (ends.length === 1) {
    const network = yield* readNetworkOrAddress(path, text, "ipv4");
    return network && parseAddressRange(text);
  }
  if (ends.length > 2) {
    yield {
      path,
      cause: `${quote(text)} is not a valid address range`,
      hint: `use the form FIRST-LAST, for example ${EXAMPLE_ADDRESS_RANGE}`,
    };
    return undefined;
  }
  const first = yield* readHostAddress(path, ends[0], "ipv4");
  const last = yield* readHostAddress(path, ends[1], "ipv4");
  if (!first || !last) return undefined;
  if (last.value < first.value) {
    yield {
      path,
      cause: `${quote(text)} ends before it begins`,
      hint: `put the lower address first: ${ends[1]}-${ends[0]}`,
    };
    return undefined;
  }
  return { family: "ipv4", first: first.value, last: last.value };
}

/** Parses an address without a prefix length and checks its family. `written` is the complete value, for messages. */
function* readAddressOfFamily(
  path: string,
  text: string,
  written: string,
  family: IpFamily | undefined,
  example: string,
): Generator<Problem, Ip | undefined> {
  const expected = `${family === undefined ? "IPv4 or IPv6" : FAMILY_NAME[family]} ${example.includes("/") ? "network" : "address"}`;
  const ip = parseIp(text);
  if (!ip) {
    yield { path, ...explainInvalidAddress(text, expected, example) };
    return undefined;
  }
  if (networkContainsIp(IPV4_MAPPED_RANGE, ip)) {
    const inner = formatIp({ family: "ipv4", value: ip.value - IPV4_MAPPED_RANGE.first });
    yield {
      path,
      cause: `${quote(written)} is an IPv4-mapped IPv6 address, which cannot be used on a network`,
      hint: `use ${inner} for an IPv4 setting, or a native IPv6 address for an IPv6 setting`,
    };
    return undefined;
  }
  if (family !== undefined && ip.family !== family) {
    yield {
      path,
      cause: `${quote(written)} is ${FAMILY_NAME[ip.family]}; expected an ${expected}`,
      hint: `use an ${expected}, for example ${example}`,
    };
    return undefined;
  }
  return ip;
}

function explainInvalidAddress(text: string, expected: string, example: string): Omit<Problem, "path"> {
  const trimmed = text.trim();
  const percent = trimmed.indexOf("%");
  if (percent >= 0) {
    return {
      cause: `${quote(text)} has a zone ID (${quote(trimmed.slice(percent))}), which is only valid on one host`,
      hint: `use a routable address without %, for example ${example}`,
    };
  }
  if (trimmed !== text && parseIp(trimmed))
    return { cause: `${quote(text)} has spaces around it`, hint: `remove the spaces: ${trimmed}` };
  const bracketed = /^\[(.*)\](:\d+)?$/.exec(trimmed)?.[1] ?? /^([\d.]+):\d+$/.exec(trimmed)?.[1];
  if (bracketed !== undefined && parseIp(bracketed)) {
    return { cause: `${quote(text)} has brackets or a port`, hint: `use only the address: ${bracketed}` };
  }
  const decimal = trimmed
    .split(".")
    .map((part) => part.replace(/^0+(?=\d)/, ""))
    .join(".");
  if (decimal !== trimmed && parseIp(decimal)) {
    return {
      cause: `${quote(text)} has leading zeros, which some programs read as octal`,
      hint: `remove the leading zeros: ${decimal}`,
    };
  }
  return { cause: `${quote(text)} is not a valid ${expected}`, hint: `use an ${expected}, for example ${example}` };
}

/** Reports a reserved address of a network: the first one, and in IPv4 also the last one. */
export function* checkReservedAddress(path: string, ip: Ip, network: Network): Generator<Problem> {
  if (!networkContainsIp(network, ip) || networkSize(network) <= 2n) return;
  const last = network.first + networkSize(network) - 1n;
  const reserved =
    ip.value === network.first
      ? ip.family === "ipv4"
        ? "the network address"
        : "the subnet-router anycast address"
      : ip.family === "ipv4" && ip.value === last
        ? "the broadcast address"
        : undefined;
  if (reserved === undefined) return;
  const hint = `use an address after ${formatIp({ ...ip, value: network.first })}${ip.family === "ipv4" ? ` and before ${formatIp({ ...ip, value: last })}` : ""}`;
  yield { path, cause: `${formatIp(ip)} is ${reserved} of ${formatNetwork(network)}`, hint };
}

/** Whether the text is a fully qualified DNS name, as opposed to an IP address. */
export function isDnsName(text: string): boolean {
  return /^(\w[\w-]{0,62}\.)+[a-z][a-z0-9-]{1,62}$/i.test(text);
}
