import type { Frontend } from "../plan/haproxy.ts";

/** Renders the frontend lines that refuse logins to a data store's internal accounts. */
export function renderLoginFilter({ loginFilter, clientTimeout }: Frontend): string {
  if (!loginFilter) return "";
  // Override the HTTP defaults, which suit websites: keep pooled connections open, and log only failed requests.
  const poolSettings =
    loginFilter.mode === "http"
      ? [
          "option http-keep-alive",
          "option dontlog-normal",
          `timeout http-keep-alive ${clientTimeout!}s`,
          `timeout http-request ${clientTimeout!}s`,
        ]
      : [];
  return [...poolSettings, ...loginFilter.rules].map((line) => `    ${line}\n`).join("");
}
