/**
 * Formats the start of a `bind` line. `transparent` lets HAProxy bind a VIP that is currently on another server
 * (IP_TRANSPARENT, ip(7)), without the sysctl ip_nonlocal_bind. IPv6 addresses have no brackets, because HAProxy 1.6
 * rejects them and every version accepts this form.
 */
export function formatTransparentBind(address: string, ports: number | string): string {
  return `    bind ${address}:${ports} transparent`;
}
