import type { HaproxyPlan } from "../plan/haproxy.ts";
import { renderLines } from "./haproxySyntax.ts";

/**
 * Renders the frontend rules that store a request's canonical path in `txn.path`: percent-decoded, without
 * `;parameters` and repeated slashes, and with a final slash.
 *
 * Dot segments (`.` and `..`) are removed from the request itself (RFC 3986 section 5.2.4), because some applications
 * resolve them and others do not. A path is ambiguous if it cannot be decoded, or has a dot segment after decoding.
 */
export function renderPathNormalization({ release, refusesAmbiguousPaths }: HaproxyPlan): string {
  const dotSegmentRules = [
    "acl dot-segment path -i -m reg /([.]|%2e){1,2}(/|$)",
    // This rule can have a condition only in `strict` mode. That mode refuses URLs with invalid percent-encoding, so
    // the condition skips them.
    "http-request normalize-uri percent-decode-unreserved strict if dot-segment !{ url -i -m reg %(?![0-9a-f]{2}) }",
    "http-request normalize-uri path-strip-dot if dot-segment",
    "http-request normalize-uri path-strip-dotdot full if dot-segment",
  ];
  const ambiguityRules = [
    String.raw`http-request deny deny_status 400 if { var(txn.path) -m reg '[/\x5c][.]{1,2}[/\x5c]' } || { path -m found } !{ var(txn.path) -m found }`,
    // Laminas and older versions of Symfony route by these headers instead of the path.
    "http-request del-header X-Original-URL",
    "http-request del-header X-Rewrite-URL",
  ];
  return renderLines(
    ...(release.supportsNormalizeUri ? dotSegmentRules : []),
    "http-request set-var(txn.path) path,url_dec,concat(/),regsub(;[^/]*,,g),regsub(//+,/,g)",
    ...(refusesAmbiguousPaths
      ? ambiguityRules
      : ["http-request set-var(txn.path) path,concat(/) unless { var(txn.path) -m found }"]),
  );
}

/** Renders a condition that matches `path` (no final slash) and everything below it: /api/x, but not /apis. */
export function renderPathCondition(path: string, isNormalized: boolean): string {
  return `{ ${isNormalized ? "var(txn.path)" : "path,regsub(/*$,/)"} -m beg ${path}/ }`;
}
