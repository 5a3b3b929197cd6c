import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeDrillMetrics } from "../../../../commands/drill/figures.ts";
import { checkFailoverGuarantees, computeVrrpFailoverLimitMs } from "../../../../commands/drill/guarantees.ts";
import { parsePings, parseBalancerSamples } from "../../../../commands/drill/record.ts";
import { convertSamplesToTimeSpans } from "../../../../commands/drill/spans.ts";
import { VIP_ADDRESSES, createAttempts, repeatSample, createDrillRecord, createSample } from "./record.ts";

const [V4, V6] = VIP_ADDRESSES as [string, string, string];
const HTTP4 = "http://203.0.113.100/";
const HTTPS4 = "https://203.0.113.100/";
const HTTP6 = "http://[2001:db8:45:67bb::1]/";

/** lb-dc1 stops reporting at 10 s, lb-dc2 takes over at 13 s, and lb-dc1 returns as a backup at 24 s. */
const MASTER_CRASH_RECORD = createDrillRecord({
  attempts: [
    ...createAttempts(HTTP4, 10_000, 13_000),
    ...createAttempts(HTTPS4, 10_000, 13_200),
    ...createAttempts(HTTP6, 10_000, 13_500),
  ],
  pings: [...createAttempts("203.0.113.1", 10_000, 12_000), ...createAttempts("198.51.100.1", 10_000, 11_000)],
  balancerSamples: [
    {
      machine: "lb-dc1",
      samples: [...repeatSample(8000, 10_000, "MASTER", VIP_ADDRESSES), ...repeatSample(24_000, 30_000, "BACKUP")],
    },
    {
      machine: "lb-dc2",
      samples: [...repeatSample(8000, 13_000, "BACKUP"), ...repeatSample(13_000, 30_000, "MASTER", VIP_ADDRESSES)],
    },
  ],
});

describe("drill metrics", () => {
  test("reports gaps and failures per address family, using the longer gap of HTTP and HTTPS", () => {
    const { ipv4, ipv6, gateway, internalVip } = computeDrillMetrics(MASTER_CRASH_RECORD);
    assert.equal(ipv4!.longest, 3300);
    assert.equal(ipv4!.failed, 30 + 32);
    assert.equal(ipv4!.sent, 440);
    assert.equal(ipv4!.byScheme.http!.longest, 3100);
    assert.equal(ipv6!.longest, 3600);
    assert.deepEqual([gateway, internalVip], [2100, 1100]);
  });

  test("an address family that was not probed has no metrics", () => {
    const figures = computeDrillMetrics(createDrillRecord({ attempts: createAttempts(HTTP4, 0, 0) }));
    assert.equal(figures.ipv6, undefined);
    assert.equal(figures.gateway, undefined);
  });

  test("a server that stopped reporting does not count as a second master or as an extra VIP move", () => {
    const { splitBrainMs, familiesSplitMs, vipMoves } = computeDrillMetrics(MASTER_CRASH_RECORD);
    assert.deepEqual({ splitBrainMs, familiesSplitMs, vipMoves }, { splitBrainMs: 0, familiesSplitMs: 0, vipMoves: 1 });
  });

  test("the recovery time lasts until the last load balancer is back", () => {
    assert.equal(computeDrillMetrics(MASTER_CRASH_RECORD).heal, 4000);
  });

  test("a failed request after the fault is reverted extends the recovery time", () => {
    const late = { url: HTTP4, at: 26_000, sendDelayMs: 0, milliseconds: 800, ok: false };
    assert.equal(
      computeDrillMetrics({ ...MASTER_CRASH_RECORD, attempts: [...MASTER_CRASH_RECORD.attempts, late] }).heal,
      6800,
    );
  });

  test("measures the time with two masters, and with IPv4 and IPv6 VIPs on different servers", () => {
    const { splitBrainMs, familiesSplitMs } = computeDrillMetrics(
      createDrillRecord({
        balancerSamples: [
          {
            machine: "lb-dc1",
            samples: [
              ...repeatSample(8000, 12_000, "MASTER", VIP_ADDRESSES),
              ...repeatSample(12_000, 30_000, "BACKUP", [V4]),
            ],
          },
          {
            machine: "lb-dc2",
            samples: [
              createSample(10_000, "BACKUP"),
              createSample(11_000, "MASTER", VIP_ADDRESSES),
              ...repeatSample(12_000, 30_000, "MASTER", [V6]),
            ],
          },
        ],
      }),
    );
    assert.deepEqual({ splitBrainMs, familiesSplitMs }, { splitBrainMs: 1000, familiesSplitMs: 18_000 });
  });
});

describe("failover guarantees", () => {
  const healthy = { active: "lb-dc2", problems: [] };

  test("the VRRP takeover limit is 3 advertisement intervals plus the skew time of the lowest priority", () => {
    assert.equal(Math.round(computeVrrpFailoverLimitMs(1)), 3609);
    assert.equal(Math.round(computeVrrpFailoverLimitMs(0.1)), 361);
  });

  test("a gap meets the guarantee only if it exceeds the VRRP takeover limit by at most 10%", () => {
    const speed = (interval: number): boolean =>
      checkFailoverGuarantees(
        { record: MASTER_CRASH_RECORD, finalHealth: healthy },
        computeDrillMetrics(MASTER_CRASH_RECORD),
        interval,
        100,
      ).find(({ text }) => text.includes("gap"))!.isMet;
    assert.equal(speed(1), true);
    assert.equal(speed(0.3), false);
  });

  test("a planned handover meets its guarantee only if no request fails", () => {
    const planned = { ...MASTER_CRASH_RECORD, fault: { ...MASTER_CRASH_RECORD.fault, kind: "planned" as const } };
    const [first] = checkFailoverGuarantees(
      { record: planned, finalHealth: healthy },
      computeDrillMetrics(planned),
      1,
      100,
    );
    assert.deepEqual(first, { text: "No request fails", isMet: false });
    const clean = { ...planned, attempts: createAttempts(HTTP4, 0, 0) };
    assert.equal(
      checkFailoverGuarantees({ record: clean, finalHealth: healthy }, computeDrillMetrics(clean), 1, 100)[0]!.isMet,
      true,
    );
  });

  test("a cluster that is unhealthy after the drill fails a guarantee", () => {
    const finalHealth = { problems: ["keepalived of lb-dc1 is in state FAULT"] };
    assert.ok(
      checkFailoverGuarantees(
        { record: MASTER_CRASH_RECORD, finalHealth },
        computeDrillMetrics(MASTER_CRASH_RECORD),
        1,
        100,
      ).some(({ isMet }) => !isMet),
    );
  });
});

describe("parsing probe output", () => {
  test("converts sample times to the local clock and ignores a truncated last line", () => {
    const text = "1500 MASTER 1 203.0.113.100 198.51.100.1\n2500 - 0\n3500 BACK";
    assert.deepEqual(parseBalancerSamples(text, 500), [
      createSample(1000, "MASTER", ["203.0.113.100", "198.51.100.1"]),
      createSample(2000, "-", [], false),
    ]);
  });

  test("parses answered and unanswered pings", () => {
    assert.deepEqual(
      parsePings("1000 203.0.113.1 0.4\n1020 203.0.113.1 -\n", 0).map(({ at, ok, milliseconds }) => [
        at,
        ok,
        milliseconds,
      ]),
      [
        [1000, true, 0.4],
        [1020, false, 0],
      ],
    );
  });

  test("a server's timeline covers the whole period, and long gaps between samples have no state", () => {
    const lane = {
      machine: "lb-dc1",
      samples: [
        createSample(1000, "BACKUP"),
        createSample(2000, "BACKUP"),
        createSample(9000, "MASTER", VIP_ADDRESSES),
      ],
    };
    assert.deepEqual(
      convertSamplesToTimeSpans(lane, 0, 10_000).map(({ from, to, sample: said }) => [from, to, said?.state]),
      [
        [0, 1000, undefined],
        [1000, 2000, "BACKUP"],
        [2000, 9000, undefined],
        [9000, 10_000, "MASTER"],
      ],
    );
  });
});
