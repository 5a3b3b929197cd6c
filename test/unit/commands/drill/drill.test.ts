import assert from "node:assert/strict";
import { test, describe } from "node:test";
import { computeDrillMetrics } from "../../../../commands/drill/figures.ts";
import { checkFailoverGuarantees } from "../../../../commands/drill/guarantees.ts";
import { renderDrillReport } from "../../../../commands/drill/report/page.ts";
import { renderTimeline } from "../../../../commands/drill/report/timeline.ts";
import { renderTopology } from "../../../../commands/drill/report/topology.ts";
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
