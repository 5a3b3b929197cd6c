import { readHost } from "../addresses";
import { formatIp, type Ip } from "../ip";
import type { Problem } from "../problems";
import { listNames, nearest, quote } from "../schema/messages";
import { checkLogin } from "./login";

/** Whose each address and name is, by the path that says so. */
export interface Taken {
  addresses: Map<string, string>;
  hostnames: Map<string, string>;
}

interface DraftReach {
  release?: string;
  address?: string;
  user?: string;
  hostKey?: string;
  jump?: { host?: string; user?: string; hostKey?: string };
}

/**
 * How a host that somebody else built is reached, and what runs there.
 *
 * @param releases that suit
 */
export function* checkReach(path: string, host: DraftReach, releases: readonly string[]): Generator<Problem> {
  yield* checkLogin(path, { ...host, host: undefined });
  const { address, jump, release } = host;
  if (address !== undefined) yield* readHost(`${path}.address`, address, address.includes(":") ? "ipv6" : "ipv4");
  if (jump) yield* checkLogin(`${path}.jump`, jump);
  if (release === undefined || releases.includes(release)) return;
  const meant = nearest(release, releases);
  yield {
    path: `${path}.release`,
    cause: `${quote(release)} is no release that this program knows there; ${listNames(releases)} are`,
    mend:
      meant === undefined
        ? `write ID and VERSION_ID of the host's /etc/os-release, with a hyphen between, for example ${releases[0]!}`
        : `did you mean \`${meant}\`?`,
  };
}

/** @param owner path of the host that is called so */
export function* checkHostname(
  path: string,
  owner: string,
  hostname: string | undefined,
  { hostnames }: Taken,
): Generator<Problem> {
  if (hostname === undefined) return;
  if (!/^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$/.test(hostname)) {
    yield {
      path,
      cause: `${quote(hostname)} can't be a host's name`,
      mend: "write the name as in the host's /etc/hostname: letters, digits, dots and hyphens, 63 characters at most",
    };
  }
  const other = hostnames.get(hostname);
  if (other !== undefined) {
    yield { path, cause: `${quote(hostname)} is the name of \`${other}\` too`, mend: "give every host its own name" };
  }
  hostnames.set(hostname, other ?? owner);
}

export function* checkFree(path: string, ip: Ip, { addresses }: Taken): Generator<Problem> {
  const address = formatIp(ip);
  const owner = addresses.get(address);
  if (owner !== undefined) {
    yield { path, cause: `${address} is the address of \`${owner}\` too`, mend: "give every host its own address" };
  }
  addresses.set(address, owner ?? path);
}
