import type { ConfigFile } from "../../../core/base/file.ts";
import { bundleFiles, parseBundle } from "../../../core/push/render/bundle.ts";

/** A version of the configuration files to deploy: unchanged, with every file changed, or with one line changed. */
export type ConfigVariant = "base" | "full" | "line";

/** Files of space-separated fields that cannot contain comments. Repeating a line changes them without any effect. */
const COMMENTLESS_FILES =
  /^\/etc\/ha-cluster\/(addresses|vips|listeners|probes|relay-peers|networks|neighbours|health|app-packages)$/;

const BENCHMARK_COMMENT = "# added by the benchmark";

/**
 * Returns the file as changed by the variant. `full` adds a harmless line to every file, so that each has to be
 * validated, installed and reloaded. `line` changes one timeout in haproxy.cfg.
 */
export function applyConfigVariant(file: ConfigFile, variant: ConfigVariant): ConfigFile {
  switch (variant) {
    case "base":
      return file;
    case "full":
      if (file.path.endsWith(".lua")) return { ...file, text: `${file.text}-- ${BENCHMARK_COMMENT}\n` };
      return {
        ...file,
        text: COMMENTLESS_FILES.test(file.path) ? withLastLineTwice(file.text) : `${file.text}${BENCHMARK_COMMENT}\n`,
      };
    case "line":
      return file.path === "/etc/haproxy/haproxy.cfg" ? { ...file, text: raiseServerTimeout(file.text) } : file;
    default:
      return variant satisfies never;
  }
}

/** Applies the benchmark's test change to every file in a server's file bundle. */
export function applyVariantToBundle(text: string, variant: ConfigVariant): string {
  return bundleFiles((parseBundle(text) as ConfigFile[]).map((file) => applyConfigVariant(file, variant)));
}

function withLastLineTwice(text: string): string {
  return `${text}${text.trimEnd().split("\n").at(-1)!}\n`;
}

function raiseServerTimeout(text: string): string {
  const [before, after] = ["timeout server 60s", "timeout server 61s"];
  if (!text.includes(before)) throw new Error(`haproxy.cfg has no "${before}", which the benchmark changes`);
  return text.replace(before, after);
}
