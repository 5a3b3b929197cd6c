import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { formatFailoverTable } from "../../../../dev/bench/failoverTable.ts";
import { listDrillEvents } from "../../../../commands/drill/report/events.ts";
import { formatMilliseconds, escapeMarkup } from "../../../../commands/shared/html.ts";
import { renderDrillReport } from "../../../../commands/drill/report/page.ts";
import { renderTimeline } from "../../../../commands/drill/report/timeline.ts";
import { renderTopology } from "../../../../commands/drill/report/topology.ts";
import { computeDrillMetrics } from "../../../../commands/drill/figures.ts";
import { checkFailoverGuarantees } from "../../../../commands/drill/guarantees.ts";
import { VIP_ADDRESSES, createAttempts, repeatSample, createDrillRecord, createSample, VIPS } from "./record.ts";

const MARKUP_INJECTION = `</style><script>alert("x")</script>&'`;
const RECORD = createDrillRecord({
  fault: { name: "power-off", description: `loses its power ${MARKUP_INJECTION}`, kind: "crash" },
  active: `lb-${MARKUP_INJECTION}`,
  attempts: createAttempts("http://203.0.113.100/", 10_000, 13_000),
  balancerSamples: [
    { machine: `lb-${MARKUP_INJECTION}`, samples: repeatSample(8000, 10_000, "MASTER", VIP_ADDRESSES) },
    {
      machine: "lb-dc2",
      samples: [
        ...repeatSample(8000, 13_000, "BACKUP"),
        createSample(13_000, "MASTER", VIP_ADDRESSES),
        ...repeatSample(14_000, 30_000, "MASTER", VIP_ADDRESSES),
      ],
    },
  ],
});
const SERVERS = {
  [`lb-${MARKUP_INJECTION}`]: {
    ...{ id: "lb-dc1", role: "load-balancer", datacenter: `dc1${MARKUP_INJECTION}`, internal: "198.51.100.11" },
    external: { ipv4: "203.0.113.11" },
  },
  "lb-dc2": {
    ...{ id: "lb-dc2", role: "load-balancer", datacenter: "dc2", internal: "198.51.100.12" },
    external: { ipv4: "203.0.113.12" },
  },
  "app-dc2-1": { id: "app-dc2-1", role: "app-server", datacenter: "dc2", internal: "198.51.100.32" },
};

function renderSampleReport(): string {
  const result = {
    record: RECORD,
    finalHealth: { active: "lb-dc2", problems: [`lb-${MARKUP_INJECTION} can't be reached`] },
  };
  const figures = computeDrillMetrics(RECORD);
  const guarantees = checkFailoverGuarantees(result, figures, 1, 100);
  return renderDrillReport({
    stack: MARKUP_INJECTION,
    date: "2026-11-22 22:00 UTC",
    servers: SERVERS,
    result,
    figures,
    guarantees,
    advertInterval: 1,
  });
}

/** Returns the names of XML elements that are unclosed or closed out of order. */
function findUnbalancedTags(xml: string): string[] {
  const open: string[] = [];
  for (const [, closing, name, rest] of xml.matchAll(/<(\/?)([a-zA-Z][\w:-]*)((?:"[^"]*"|[^<>"])*)>/g)) {
    if (closing === "/") {
      if (open.pop() !== name) return [name!];
    } else if (!rest!.endsWith("/")) open.push(name!);
  }
  return open;
}

describe("the drill report and its diagrams", () => {
  for (const [name, svg] of Object.entries({
    timeline: renderTimeline(RECORD),
    topology: renderTopology(SERVERS, VIPS, {
      activeBeforeFault: `lb-${MARKUP_INJECTION}`,
      activeAfterDrill: "lb-dc2",
      affectedServers: [`lb-${MARKUP_INJECTION}`],
    }),
  })) {
    test(`the ${name} is a well-formed standalone SVG with a description for screen readers`, () => {
      assert.match(svg, /^<svg [^>]*xmlns="http:\/\/www\.w3\.org\/2000\/svg"[^>]*role="img" aria-labelledby="[^"]+"/);
      assert.deepEqual(findUnbalancedTags(svg), []);
      assert.match(svg, /<desc id="[^"]+">[^<]*lb-dc2/);
      assert.ok(!svg.includes("<script>") && !svg.includes(MARKUP_INJECTION));
      assert.ok(!/NaN|undefined|Infinity/.test(svg));
    });
  }

  test("the tests' well-formedness check detects unbalanced tags", () => {
    assert.deepEqual(findUnbalancedTags("<svg><g></svg>"), ["svg"]);
    assert.deepEqual(findUnbalancedTags("<svg><g>"), ["svg", "g"]);
  });

  test("the HTML report has no external resources or scripts, and escapes all names", () => {
    const html = renderSampleReport();
    assert.ok(!/<script|<link|<img|<iframe|@import|url\(|src=|href=/i.test(html));
    assert.ok(!html.includes(MARKUP_INJECTION));
    assert.match(html, /<html lang="en">/);
    assert.match(html, /name="viewport"/);
    assert.equal(html.match(/role="region" aria-label="[^"]+" tabindex="0"/g)?.length, 2);
    assert.match(html, /guarantees not met/);
    assert.ok(!/NaN|undefined|Infinity/.test(html));
  });
});

describe("the drill's text output", () => {
  test("lists events in order, with times relative to the fault", () => {
    const told = listDrillEvents(RECORD).map(({ when, what }) => `${when} ${what.replace(MARKUP_INJECTION, "dc1")}`);
    assert.deepEqual(told.slice(-2), [
      `+3.00 s lb-dc2 acquires ${VIP_ADDRESSES.join(", ")}`,
      "+10.00 s fault reverted",
    ]);
    assert.ok(told.includes("+3.00 s lb-dc2 becomes MASTER"));
    assert.ok(told.some((each) => each.endsWith("lb-dc1 stops reporting")));
  });

  test("formats durations and escapes markup", () => {
    assert.deepEqual([40, 3080, 12_400].map(formatMilliseconds), ["40 ms", "3.08 s", "12.4 s"]);
    assert.equal(escapeMarkup(`<a b="c">&'\u0001`), "&#60;a b=&#34;c&#34;&#62;&#38;&#39;\ufffd");
  });

  test("the bench's table gives min, median and max", () => {
    const runs = [3, 1, 2].map((failed) => ({
      ...{ fault: "power-off", lag: 1, problems: [] },
      figures: { ...computeDrillMetrics(RECORD), heal: failed * 1000 },
    }));
    assert.match(formatFailoverTable(runs), /^\| power-off \| 3100 \|.*\| 1000 \/ 2000 \/ 3000 \| 1 \| 3 of 3 \|$/m);
  });
});

describe("a fault with a recovery target", () => {
  const listBroken = (seconds: number, changes: Partial<typeof RECORD> = {}, advertInterval = 0.3): string[] => {
    const fault = { ...RECORD.fault, kind: "other" as const, recovery: { seconds, movesOnce: true as const } };
    const record = { ...RECORD, fault, ...changes };
    return checkFailoverGuarantees(
      { record, finalHealth: { problems: [] } },
      computeDrillMetrics(record),
      advertInterval,
      100,
    )
      .filter(({ isMet }) => !isMet)
      .map(({ text }) => text);
  };

  test("passes only if the service returns in time, which a longer VRRP interval extends", () => {
    assert.deepEqual(listBroken(3), []);
    assert.deepEqual(listBroken(2.5), ["One load balancer serves every request again within 2.5 s"]);
    assert.deepEqual(listBroken(2.5, {}, 1), []);
  });

  test("fails if a request fails later during the fault", () => {
    assert.equal(listBroken(3, { attempts: createAttempts("http://203.0.113.100/", 17_000, 17_100) }).length, 1);
  });

  test("fails if the VIPs stay, even if the test client noticed nothing", () => {
    const balancerSamples = [{ machine: RECORD.active, samples: repeatSample(8000, 30_000, "MASTER", VIP_ADDRESSES) }];
    assert.deepEqual(listBroken(3, { attempts: [], balancerSamples }), [
      "The VIPs move exactly once",
      "One load balancer serves every request again within 3.0 s",
    ]);
  });
});
