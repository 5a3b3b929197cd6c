/**
 * A shell command that prints a server's addresses as `INTERFACE ADDRESS/LENGTH` lines. It does not rely on the
 * installed scripts, which may be outdated or damaged.
 */
export const SHOW_ADDRESSES_COMMAND = "ip -o addr show | awk '{ print $2, $4 }'";

/**
 * Whether a server holds a VIP.
 *
 * @param addressLines the output of {@link SHOW_ADDRESSES_COMMAND}
 * @param vip an address, or a line of /etc/ha-cluster/vips, in which case the interface and prefix length must match
 * too
 */
export function holdsVip(addressLines: Iterable<string>, vip: string): boolean {
  return [...addressLines].some((line) => line === vip || line.includes(` ${vip}/`));
}
