import type { RequestAttempt } from "../../../../commands/drill/traffic/gap.ts";
import type { DrillRecord, BalancerStateSample } from "../../../../commands/drill/record.ts";

export const VIPS: DrillRecord["vips"] = [
  { address: "203.0.113.100", kind: "ipv4" },
  { address: "2001:db8:45:67bb::1", kind: "ipv6" },
  { address: "198.51.100.1", kind: "internal" },
];
export const VIP_ADDRESSES = VIPS.map(({ address }) => address);

/** Builds the record of a drill whose fault starts at 10 s and is reverted at 20 s. Observation ends at 30 s. */
export function createDrillRecord(overrides: Partial<DrillRecord>): DrillRecord {
  return {
    fault: { name: "power-off", description: "the active load balancer loses its power", kind: "crash" },
    ...{ active: "lb-dc1", affectedServers: ["lb-dc1"], vips: VIPS },
    ...{
      attempts: [],
      pings: [],
      balancerSamples: [],
      startedAt: 10_000,
      healed: 20_000,
      endedAt: 30_000,
      maxSendDelayMs: 0,
    },
    ...overrides,
  };
}

export function createSample(at: number, state: string, heldVips: string[] = [], haproxy = true): BalancerStateSample {
  return { at, state, haproxy, heldVips };
}

/** Repeats one sample every second, as the probe holders.pl does. */
export function repeatSample(from: number, to: number, state: string, holds: string[] = []): BalancerStateSample[] {
  const count = Math.ceil((to - from) / 1000);
  return Array.from({ length: count }, (_, index) => createSample(from + 1000 * index, state, holds));
}

/** Builds one request every 100 ms. The requests between `from` and `to` fail. */
export function createAttempts(url: string, from: number, to: number): RequestAttempt[] {
  return Array.from({ length: 220 }, (_, index) => {
    const at = 8000 + index * 100;
    return { url, at, sendDelayMs: 0, milliseconds: 5, ok: at < from || at >= to };
  });
}
