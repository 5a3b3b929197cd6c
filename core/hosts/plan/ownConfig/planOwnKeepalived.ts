import type { KeepalivedStatement } from "../../../tiers/balancer/parseKeepalived.ts";
import { canonicalIp, parseIp } from "../../../config/ip.ts";
import type { Vip } from "../../../config/spec.ts";
import type { VirtualAddress } from "../../../tiers/balancer/plan/vrrp.ts";
import type { AddedLine } from "./ownFile.ts";

/** A VIP in the operator's keepalived.conf, with the settings of its VRRP instance. */
export interface OwnVip extends VirtualAddress {
  instance: string;
  routerId: number;
  advertInterval: number;
  priority: number;
  /** The `virtual_ipaddress` or `virtual_ipaddress_excluded` block that lists the VIP. */
  block: KeepalivedStatement;
}

export function listOwnVips(statements: readonly KeepalivedStatement[], defaultInterface: string): OwnVip[] {
  return statements
    .filter(({ words }) => words[0] === "vrrp_instance")
    .flatMap(({ words: [, instance = ""], children }) => {
      const setting = (key: string) =>
        children.findLast(({ words }) => words[0] === key)?.words[1]?.replaceAll('"', "");
      const settings = {
        instance,
        routerId: Number(setting("virtual_router_id")),
        advertInterval: Number(setting("advert_int") ?? 1),
        priority: Number(setting("priority") ?? 100),
      };
      return children
        .filter(({ text }) => /^virtual_ipaddress(_excluded)?$/.test(text))
        .flatMap((block) =>
          block.children.flatMap(({ words, text }) => {
            const [address = "", length] = words[0]!.replaceAll('"', "").split("/");
            if (!parseIp(address)) return [];
            return {
              ...settings,
              block,
              address: canonicalIp(address),
              prefixLength: Number(length ?? (address.includes(":") ? 128 : 32)),
              interface: / dev (\S+)/.exec(text)?.[1] ?? setting("interface") ?? defaultInterface,
            };
          }),
        );
    });
}

/**
 * Adds each IPv6 VIP to the VRRP instance of its IPv4 address. `virtual_ipaddress_excluded` accepts both families and
 * does not change the adverts. A separate IPv6 instance would need a sync group, in which keepalived ignores the
 * weights of the operator's track scripts.
 */
export function planOwnKeepalived(
  existing: readonly OwnVip[],
  vips: readonly Vip[],
): { added: AddedLine[]; vips: VirtualAddress[] } {
  const newVips = vips.flatMap(({ ipv4, ipv6 }) => {
    const partner = existing.find(({ address }) => address === ipv4);
    if (!partner || ipv6 === undefined || existing.some(({ address }) => address === ipv6)) return [];
    return [{ ...partner, address: ipv6, prefixLength: 128 }];
  });
  return {
    added: newVips.flatMap((vip) =>
      ["virtual_ipaddress_excluded {", `    ${vip.address}/128 dev ${vip.interface}`, "}"].map((text) => ({
        after: vip.block.line - 1,
        text: `    ${text}`,
      })),
    ),
    vips: [...existing, ...newVips],
  };
}
