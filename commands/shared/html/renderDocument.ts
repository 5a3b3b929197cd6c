import { COLOUR_STYLES } from "./colours.ts";
import { escapeMarkup } from "./markup.ts";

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
