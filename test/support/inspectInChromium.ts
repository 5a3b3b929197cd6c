import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { exec, execOrThrow } from "../../clients/process/exec.ts";
import { escapeMarkup } from "../../commands/shared/html.ts";
import { temporaryFolder } from "./folder.ts";

export interface RenderedPage {
  text: string;
  /** How many pixels the page is wider than its window. */
  overflow: number;
  /** The number of elements that run or load something. */
  activeElements: number;
  /** The number of plot lines that are drawn. */
  lines: number;
}

const MEASURE_FRAMES = `onload = () => {
  const pages = Array.from(frames, ({ document: page }) => ({
    text: page.body.innerText,
    overflow: page.documentElement.scrollWidth - page.documentElement.clientWidth,
    activeElements: page.querySelectorAll("script, [src], [href]").length,
    lines: [...page.querySelectorAll("path.line")].filter((line) => line.getBBox().width > 0).length,
  }));
  document.body.textContent = encodeURIComponent(JSON.stringify(pages));
}`;

/** Renders a page at the widths of a phone and a laptop, without a network. Installs Chromium if it is missing. */
export async function inspectInChromium(html: string): Promise<RenderedPage[]> {
  if ((await exec("sh", ["-c", "command -v chromium"])).code !== 0)
    for (const args of [["update"], ["install", "-y", "--no-install-recommends", "chromium"]])
      await execOrThrow("env", ["DEBIAN_FRONTEND=noninteractive", "apt-get", "-o", "DPkg::Lock::Timeout=300", ...args]);
  const folder = temporaryFolder();
  try {
    // The page's policy forbids scripts, so its parent measures it.
    const frames = [360, 1280].map((width) => `<iframe width="${width}" srcdoc="${escapeMarkup(html)}"></iframe>`);
    const file = join(folder.path, "frames.html");
    writeFileSync(file, `<!doctype html><meta charset="utf-8"><script>${MEASURE_FRAMES}</script>${frames.join("")}`);
    const dom = await execOrThrow("unshare", [
      ...["--net", "chromium", "--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking"],
      ...(process.getuid?.() === 0 ? ["--no-sandbox"] : []),
      ...[`--user-data-dir=${folder.path}`, "--dump-dom", `file://${file}`],
    ]);
    const pages = JSON.parse(decodeURIComponent(/<body>(.*)<\/body>/.exec(dom)![1]!)) as RenderedPage[];
    assert.equal(pages.length, frames.length);
    return pages;
  } finally {
    folder.remove();
  }
}
