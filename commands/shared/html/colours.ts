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
