import type { Backend } from "../plan/haproxy.ts";
import type { HaproxyAclBuilder } from "./acls.ts";
import { renderAccessRules, renderBasicAuthRule } from "./backendOptions.ts";
import { renderLines } from "./haproxySyntax.ts";

/*
 * An alias is a URL outside a protected path that common applications route to that path, such as /index.php/admin.
 * Only the application knows whether it does. So the request keeps its service, and must also pass the protected
 * service's access rules. Routing it to the protected service instead would skip the rules of its own.
 */

/** WHATWG URL parsers read a backslash as a slash. Possessive quantifiers keep long paths from causing backtracking. */
const SLASH = String.raw`[/\x5c]`;
const NOT_SLASH = String.raw`[^/\x5c]`;

/** The end of a PHP front controller's name. Symfony and Laravel need no slash after it. */
const SCRIPT_EXTENSION = String.raw`[.](php\d*|phtml)`;

/** URL parsers read the first segment of //x/admin as a host name. */
const AUTHORITY = `${SLASH}{2,}+${NOT_SLASH}*+`;

/** Renders the ACL `name`, which matches the aliases of `path`. It ignores case, as Express does. */
export function renderAliasAcl(name: string, path: string): string {
  const segments = path.split("/").filter((segment) => segment !== "");
  // Any punctuation ends the path, because Rails routes /admin.json to /admin.
  const route = String.raw`${SLASH}*+${segments
    .map((segment) => segment.replace(/[^\w-]/g, (character) => `\\x${character.charCodeAt(0).toString(16)}`))
    .join(`${SLASH}++(${NOT_SLASH}*${SCRIPT_EXTENSION}${SLASH}*+)?`)}(?![\w-])`;
  return renderLines(
    `acl ${name} path,url_dec,regsub(;[^/]*,,g) -i -m reg '^(.*${SCRIPT_EXTENSION}|${AUTHORITY})?${route}'`,
    // CodeIgniter's /index.php?/admin
    `acl ${name} query,field(1,&),url_dec -i -m reg '^/${route}'`,
  );
}

/** The variable that is set if the request is an alias of one of the service's paths. */
export function formatAliasVariable(service: string): string {
  return `txn.alias_of_${service.replaceAll("-", "_")}`;
}

/** Renders a backend's access rules for use in a frontend, where they apply only if `scope` is true. */
export function renderAliasAccessRules(back: Backend, scope: string, acls: HaproxyAclBuilder): string {
  const proxies = back.headers?.trustedProxies ?? [];
  const clientRules =
    proxies.length === 0
      ? []
      : [
          `http-request set-header X-Real-IP %[src] if ${scope}`,
          `http-request set-header X-Real-IP %[req.hdr_ip(X-Forwarded-For,-1)] if ${scope} ${acls.anyOf("src", proxies)} { req.hdr_ip(X-Forwarded-For,-1) -m found }`,
        ];
  return (
    renderLines(...clientRules) + renderAccessRules(back, acls, scope) + renderLines(renderBasicAuthRule(back, scope))
  );
}
