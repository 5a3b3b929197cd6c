import type { HaproxyDirective, HaproxySection } from "../../../tiers/balancer/parseHaproxy.ts";
import type { Problem } from "../../../config/problems.ts";
import { problemAtLine } from "./ownFile.ts";

/** HAProxy's default `len`. As text, that is enough to tell IPv6 networks apart, though not every address. */
const DEFAULT_KEY_LENGTH = 32;
const IPV6_TEXT_LENGTH = 39;

const KEY_RULE = /(?:^stick (?:on|match|store-\w+)| track-sc\d+) (\S+)(?: table (\S+))?/;
const CLIENT_ADDRESS = /^(src|(req\.)?hdr_ip\([^)]*\)|(req\.)?f?hdr\(x-(forwarded-for|real-ip)[^)]*\))(,|$)/i;

/** Finds the stick tables that cut off the IPv6 address in a key, so that unrelated clients share one entry. */
export function* warnShortStickTables(sections: readonly HaproxySection[]): Generator<Problem> {
  for (const section of sections)
    for (const { text } of section.directives) {
      const [, key, name] = KEY_RULE.exec(text) ?? [];
      if (key === undefined) continue;
      const table = findTable(sections, name ?? section.name);
      const [, type] = / type (binary|string)\b/.exec(table?.text ?? "") ?? [];
      if (!table || type === undefined) continue;
      const length = Number(/ len (\d+)/.exec(table.text)?.[1] ?? DEFAULT_KEY_LENGTH);
      const needed = measureIpv6Key(key, type);
      if (length < Math.min(needed, DEFAULT_KEY_LENGTH))
        yield problemAtLine(
          table,
          `this stick table is too short for \`${key}\` with an IPv6 address, so unrelated clients would share their limits and stickiness`,
          `use \`len ${needed}\``,
        );
    }
}

/** @param name a proxy's name, or `PEERS/TABLE` */
function findTable(sections: readonly HaproxySection[], name: string): HaproxyDirective | undefined {
  const [owner, table] = name.split("/");
  const prefix = table === undefined ? "stick-table " : `table ${table} `;
  return sections
    .filter((section) => section.name === owner)
    .flatMap(({ directives }) => directives)
    .find(({ text }) => text.startsWith(prefix));
}

/** The bytes that a key has for an IPv6 client, or 0 if it has no address. */
function measureIpv6Key(key: string, type: string): number {
  // These put a hash of 4 bytes before the address.
  if (/^(base32|url32)\+src$/.test(key)) return 20;
  if (!CLIENT_ADDRESS.test(key) || /,(sha\d|crc32|xxh|djb2|sdbm|wt6|map)/.test(key)) return 0;
  return type === "string" || /^(req\.)?f?hdr\(/i.test(key) ? IPV6_TEXT_LENGTH : 16;
}
