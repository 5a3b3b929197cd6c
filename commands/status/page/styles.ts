export const STATUS_PAGE_STYLES = `
main { overflow-wrap: anywhere; }
h2 { margin-top: 1.6rem; } h2 small { font-weight: 400; margin-left: .4rem; display: inline-block; }
h3 { font-size: .95rem; font-weight: 600; margin: 0; } small { font-size: .8rem; } p { margin: 0; }
code { font: .82rem ui-monospace, monospace; }
.card span { display: block; font-size: .85rem; }
.ok { --level: var(--ok); } .warn { --level: var(--warn); } .bad { --level: var(--bad); } .muted { --level: var(--faint); }
.verdict.warn { background: var(--warn); }
.tag { flex: none; font-size: .75rem; font-weight: 600; padding: .05rem .55rem; border-radius: 1rem; border: 1px solid var(--line); color: var(--faint); }
.tag.leader { background: var(--lane-0); border-color: var(--lane-0); color: var(--paper); }
.notice { border-left: 4px solid var(--level); border-radius: .4rem; padding: .6rem 1rem; margin-bottom: .5rem; font-size: .92rem; }
.notice header, figcaption { display: flex; flex-wrap: wrap; gap: 0 .6rem; align-items: baseline; }
.notice .tag { margin-right: auto; color: var(--level); border-color: var(--level); } .notice ul { margin: 0 0 .2rem; padding-left: 1.1rem; }
.notice code { color: var(--faint); user-select: all; } .notice code::before { content: "$ "; }
.panels { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(17rem, 100%), 1fr)); gap: .8rem; }
.panel { border: 1px solid var(--line); border-radius: .6rem; padding: .7rem .8rem; margin: 0; font-size: .88rem; break-inside: avoid; }
.panel ul { list-style: none; margin: 0; padding: 0; }
.server { display: flex; gap: .6rem; align-items: center; margin-top: .4rem; padding: .45rem .7rem; border-radius: .4rem; background: var(--box); line-height: 1.35; }
.notice, .server.bad, .server.warn { background: color-mix(in srgb, var(--level) 9%, var(--paper)); }
.server::before { content: "✓"; flex: none; width: 1rem; text-align: center; font-weight: 700; color: var(--level); }
.server.warn::before { content: "!"; } .server.bad::before { content: "✗"; }
.server div { flex: 1; display: grid; } .server b { font-weight: 600; } .server em { font-style: normal; font-size: .8rem; color: var(--level); }
.plot svg { display: block; width: 100%; margin: .4rem 0 .2rem; } .report .plot text { font-size: 11px; }
.line { fill: none; stroke: currentColor; stroke-width: 1.5; stroke-linejoin: round; stroke-linecap: round; } .area { fill: currentColor; opacity: .12; }
.plot li { display: flex; gap: .45rem; align-items: center; font-size: .82rem; } .plot li span { flex: 1; } .plot li b { font-weight: 600; }
.plot li small { min-width: 4.4rem; text-align: right; } .plot i { width: .7rem; height: .22rem; border-radius: .1rem; }
.details { columns: 24rem; gap: .8rem; } .details .panel { margin-bottom: .8rem; overflow-x: auto; }
table { border-collapse: collapse; width: 100%; margin-top: .4rem; }
td { padding: .3rem .8rem .3rem 0; border-top: 1px solid var(--line); vertical-align: top; } td:not(:last-child) { white-space: nowrap; } td:last-child { padding-right: 0; overflow-wrap: break-word; }
`;
