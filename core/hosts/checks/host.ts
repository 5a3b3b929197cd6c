import { readHostAddress } from "../../config/addresses.ts";
import { formatIp, type Ip } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { formatNameList, findClosestMatch, quote } from "../../config/schema/messages.ts";
import { checkSshLoginSettings } from "./login.ts";

/** The addresses and host names seen so far, each with the path of its first use. Used to detect duplicates. */
export interface UsedHostIdentifiers {
  addresses: Map<string, string>;
  hostnames: Map<string, string>;
}

interface PartialHostSshSettings {
  release?: string;
  address?: string;
  user?: string;
  hostKey?: string;
  jump?: { host?: string; user?: string; hostKey?: string };
}

/**
 * Validates the SSH settings and the OS release of an existing host.
 *
 * @param releases the OS releases supported for this host's role
 */
export function* checkHostSshAndOsRelease(
  path: string,
  host: PartialHostSshSettings,
  releases: readonly string[],
): Generator<Problem> {
  yield* checkSshLoginSettings(path, { ...host, host: undefined });
  const { address, jump, release } = host;
  if (address !== undefined)
    yield* readHostAddress(`${path}.address`, address, address.includes(":") ? "ipv6" : "ipv4");
  if (jump) yield* checkSshLoginSettings(`${path}.jump`, jump);
  if (release === undefined || releases.includes(release)) return;
  const suggestion = findClosestMatch(release, releases);
  yield {
    path: `${path}.release`,
    cause: `${quote(release)} is not a supported OS release for this host; supported: ${formatNameList(releases)}`,
    hint:
      suggestion === undefined
        ? `use ID-VERSION_ID from the host's /etc/os-release, for example ${releases[0]!}`
        : `did you mean \`${suggestion}\`?`,
  };
}

/**
 * Checks that a host name is valid and unique.
 *
 * @param owner the path of the host's entry in the stack file
 */
export function* checkHostname(
  path: string,
  owner: string,
  hostname: string | undefined,
  { hostnames }: UsedHostIdentifiers,
): Generator<Problem> {
  if (hostname === undefined) return;
  if (!/^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$/.test(hostname)) {
    yield {
      path,
      cause: `${quote(hostname)} is not a valid host name`,
      hint: "use the name from the host's /etc/hostname: at most 63 letters, digits, dots and hyphens",
    };
  }
  const other = hostnames.get(hostname);
  if (other !== undefined) {
    yield {
      path,
      cause: `${quote(hostname)} is already the name of \`${other}\``,
      hint: "give each host a unique name",
    };
  }
  hostnames.set(hostname, other ?? owner);
}

export function* checkAddressUnique(path: string, ip: Ip, { addresses }: UsedHostIdentifiers): Generator<Problem> {
  const address = formatIp(ip);
  const owner = addresses.get(address);
  if (owner !== undefined) {
    yield { path, cause: `${address} is already the address of \`${owner}\``, hint: "give each host a unique address" };
  }
  addresses.set(address, owner ?? path);
}
