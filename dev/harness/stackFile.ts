import { readFileSync, writeFileSync } from "node:fs";
import { isMap, isScalar, isSeq, parseDocument, type Document, type Pair } from "yaml";

/** Edits a stack file while preserving its comments and layout. */
export class StackFile {
  private readonly document: Document;

  private constructor(document: Document) {
    this.document = document;
  }

  static read(path: string): StackFile {
    return new StackFile(parseDocument(readFileSync(path, "utf8")));
  }

  /** Returns the raw value of `ha-cluster:<path>`. */
  get(path: string): unknown {
    return this.document.getIn(toYamlPath(path));
  }

  /** Sets a key such as `vips.www.ipv4`. The namespace is `ha-cluster:` unless `path` starts with another one. */
  set(path: string, value: unknown): this {
    this.document.setIn(toYamlPath(path), this.document.createNode(value));
    return this;
  }

  delete(path: string): this {
    this.document.deleteIn(toYamlPath(path));
    return this;
  }

  /** Removes the IPv6 network, VIP ranges and VIPs. */
  withoutIpv6(): this {
    this.delete("external.ipv6");
    const ranges = this.document.getIn(toYamlPath("external.vipRanges"));
    if (isSeq(ranges))
      ranges.items = ranges.items.filter((item) => !(isScalar(item) && String(item.value).includes(":")));
    const vips = this.document.getIn(toYamlPath("vips"));
    if (isMap(vips)) for (const vip of vips.items) if (isMap(vip.value)) vip.value.delete("ipv6");
    return this;
  }

  /** Returns a copy that declines backups and alerts, if it has none and a group has an application of its own. */
  withDataProtectionDecided(): StackFile {
    const copy = new StackFile(this.document.clone());
    const groups = this.get("appServers");
    const hasApplication = ({ value }: Pair): boolean =>
      isMap(value) && (value.has("release") || value.has("deployKeys"));
    if (isMap(groups) && groups.items.some(hasApplication))
      for (const key of ["backup", "monitoring.alerts"]) if (copy.get(key) === undefined) copy.set(key, "none");
    return copy;
  }

  write(path: string): string {
    // Quote all strings, because Pulumi's YAML parser rejects some plain scalars that this library writes, such as {a:
    // /b?c}.
    const text = this.document.toString({ lineWidth: 0, defaultStringType: "QUOTE_DOUBLE", defaultKeyType: "PLAIN" });
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }
}

function toYamlPath(path: string): string[] {
  const [first, ...rest] = path.split(".");
  return ["config", first!.includes(":") ? first! : `ha-cluster:${first}`, ...rest];
}
