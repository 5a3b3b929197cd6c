/** Escapes text for use in an XML or HTML element, or in a quoted attribute. */
export function escapeMarkup(text: string): string {
  // XML 1.0 cannot represent most control characters.
  const clean = text.replace(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g, "\ufffd");
  return clean.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Rounds an SVG coordinate to one decimal place. */
export function formatCoordinate(value: number): string {
  return String(Math.round(value * 10) / 10);
}

/** Formats a duration for display, such as "40 ms", "3.08 s" or "12.4 s". */
export function formatMilliseconds(milliseconds: number): string {
  const rounded = Math.round(milliseconds);
  if (rounded < 1000) return `${rounded} ms`;
  return `${(rounded / 1000).toFixed(rounded < 10_000 ? 2 : 1)} s`;
}

/**
 * CSS for the light and dark colour schemes. Adjacent colours differ in lightness as well as hue. Every SVG embeds this
 * CSS, so that it looks the same standalone as in the HTML report.
 */
export const COLOUR_STYLES = `
.report { --paper: #ffffff; --ink: #1d2733; --faint: #5d6b7a; --line: #d5dce3; --ok: #23805f; --bad: #c8324a; --shade: #c8324a14;
  --lane-0: #2f6fd0; --lane-1: #c06a08; --lane-2: #8450c4; --lane-3: #0e8a96; --lane-4: #c2458f; --lane-5: #6b7a1c; --warn: #9a6200; --box: #f3f6f9; }
@media (prefers-color-scheme: dark) {
  .report { --paper: #12171d; --ink: #e8edf2; --faint: #9dabb9; --line: #36424e; --ok: #45c498; --bad: #ff6b81; --shade: #ff6b811f;
    --lane-0: #6ba4ff; --lane-1: #f3ab54; --lane-2: #b98cf0; --lane-3: #4fcbd8; --lane-4: #f08cc4; --lane-5: #b9c95c; --warn: #f0b849; --box: #1c242d; }
}
.report { background: var(--paper); color: var(--ink); }
.report text { fill: var(--ink); font: 13px system-ui, sans-serif; }
.report text.faint { fill: var(--faint); } .report text.small { font-size: 12px; } .report text.strong { font-weight: 600; }
.report text.mono { font-family: ui-monospace, monospace; } .report text.bad { fill: var(--bad); } .report text.ok { fill: var(--ok); }
.report text.inverse { fill: var(--paper); font-weight: 600; }
.report .grid { stroke: var(--line); fill: none; } .report .ok { fill: var(--ok); } .report .bad { fill: var(--bad); }
.report .shade { fill: var(--shade); } .report .mark { stroke: var(--bad); stroke-width: 1.5; } .report .healed { stroke: var(--ok); stroke-width: 1.5; }
.report .lane-0 { fill: var(--lane-0); } .report .lane-1 { fill: var(--lane-1); } .report .lane-2 { fill: var(--lane-2); }
.report .silent { fill: var(--line); } .report .box { fill: var(--box); stroke: var(--line); } .report .hit { stroke: var(--bad); stroke-width: 2; stroke-dasharray: 5 3; }
.report .frame { fill: none; stroke: var(--line); }
`;

/** Returns the CSS colour class of the load balancer at `index`, cycling through three colours. */
export function getBalancerColourClass(index: number): string {
  return `lane-${index % 3}`;
}

/** Wraps HTML in a self-contained page, whose policy forbids scripts and external resources. */
export function renderDocument(title: string, styles: string, content: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${escapeMarkup(title)}</title>
<style>${COLOUR_STYLES}${BASE_STYLES}${styles}</style>
</head>
<body class="report">
<main>
${content}
</main>
</body>
</html>
`;
}

export function renderMetricCard(value: string, label: string): string {
  return `<div class="card"><b>${escapeMarkup(value)}</b><span>${escapeMarkup(label)}</span></div>`;
}

const BASE_STYLES = `
* { box-sizing: border-box; }
body { margin: 0; font: 16px/1.5 system-ui, sans-serif; }
main { max-width: 1040px; margin: 0 auto; padding: 1.5rem 1rem 3rem; }
h1 { font-size: 1.7rem; margin: .2rem 0 .4rem; display: flex; flex-wrap: wrap; gap: .8rem; align-items: center; line-height: 1.2; }
h2 { font-size: 1.1rem; margin: 2rem 0 .6rem; }
.eyebrow, .faint, small { color: var(--faint); } .eyebrow { margin: 0; font-size: .9rem; } .lead { margin: 0; max-width: 48rem; }
.verdict { font-size: .85rem; font-weight: 600; padding: .25rem .7rem; border-radius: 1rem; color: var(--paper); }
.verdict.held { background: var(--ok); } .verdict.broken { background: var(--bad); }
.cards { display: grid; grid-template-columns: repeat(auto-fit, minmax(9.5rem, 1fr)); gap: .8rem; margin-top: 1.4rem; }
.card { background: var(--box); border: 1px solid var(--line); border-radius: .6rem; padding: .8rem 1rem; }
.card b { display: block; font-size: 1.5rem; line-height: 1.25; font-variant-numeric: tabular-nums; } .card span { color: var(--faint); font-size: .9rem; }
.columns { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(19rem, 100%), 1fr)); gap: 0 2.5rem; align-items: start; }
`;
