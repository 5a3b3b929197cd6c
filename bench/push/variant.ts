import type { ConfigFile } from "../../core/base/file";
import { bundle, HEADER } from "../../core/render/bundle";

/** `base` is the unchanged configuration. The other variants are changes that both tools apply and revert. */
export type Variant = "base" | "full" | "line";

/** Files of space-separated fields that cannot contain comments. Repeating a line changes them without any effect. */
const TABLES = /^\/etc\/ha-cluster\/(addresses|vips|listeners|probes|relay-peers)$/;

const NOTE = "# benchmark: as before, but for this line";

/**
 * Returns the file as changed by the variant. `full` adds a harmless line to every file, so that each has to be
 * validated, installed and reloaded. `line` changes one timeout in haproxy.cfg.
 */
export function vary(file: ConfigFile, variant: Variant): ConfigFile {
  switch (variant) {
    case "base":
      return file;
    case "full":
      return { ...file, text: TABLES.test(file.path) ? withLastLineTwice(file.text) : `${file.text}${NOTE}\n` };
    case "line":
      return file.path === "/etc/haproxy/haproxy.cfg" ? { ...file, text: slower(file.text) } : file;
    default:
      return variant satisfies never;
  }
}

/** Applies the variant to every file of a bundle. */
export function varyBundle(text: string, variant: Variant): string {
  return bundle(files(text).map((file) => vary(file, variant)));
}

function withLastLineTwice(text: string): string {
  return `${text}${text.trimEnd().split("\n").at(-1)!}\n`;
}

function slower(text: string): string {
  const [before, after] = ["timeout server 60s", "timeout server 61s"];
  if (!text.includes(before)) throw new Error(`haproxy.cfg has no "${before}", which the benchmark changes`);
  return text.replace(before, after);
}

function files(text: string): ConfigFile[] {
  const sections = text.split(new RegExp(`^${HEADER}`, "m")).slice(1, -1);
  return sections.map((section) => {
    const [header, ...lines] = section.split("\n");
    const [path, mode] = header!.split(" ");
    return { path: path!, mode: mode as ConfigFile["mode"], text: lines.join("\n") };
  });
}
