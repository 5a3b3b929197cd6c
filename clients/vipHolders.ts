import { shellFunction } from "../core/base/shell";

/** Has a machine print its addresses, as lines `INTERFACE ADDRESS/LENGTH`. It needs no script of ours there, which may be older, or damaged. */
export const SHOW_ADDRESSES = shellFunction("core/scripts/keepalived/vips.sh", "addresses_held");

/**
 * Whether a machine holds a VIP.
 *
 * @param shown lines of {@link SHOW_ADDRESSES}
 * @param vip an address; or a line of /etc/ha-cluster/vips, and then interface and length have to be those too
 */
export function holds(shown: Iterable<string>, vip: string): boolean {
  return [...shown].some((line) => line === vip || line.includes(` ${vip}/`));
}
