import { defineStackKeyEffect, type StackKeyEffect } from "../../../base/effect.ts";
import { backendOptionsSchema, haproxySchema } from "../schema/haproxy.ts";
import { listSchemaKeys } from "../../../config/schema/introspect.ts";

const PROTOCOL_CHANGE = "The servers must accept the old and the new protocol until all load balancers are updated";

const DETAILS: Record<string, string> = {
  "services.<name>.balance": "Clients may move to another server",
  "services.<name>.weights.<name>": "With `balance: source`, some clients move to another server",
  "services.<name>.cookie": "With a new cookie name, every browser is assigned a server again",
  "services.<name>.serverTls.host": PROTOCOL_CHANGE,
  "services.<name>.sendProxy": PROTOCOL_CHANGE,
  "services.<name>.grpc": PROTOCOL_CHANGE,
  "services.<name>.hsts": "Browsers remember the old value until it expires. To revoke it, set `max-age=0`",
  "haproxy.accessLogDays":
    "Older requests are deleted at once, and `0` deletes them all. The VIPs move only for a change from or to `0`",
  "services.<name>.deny": "Open TCP connections and WebSockets of a denied client continue for up to ten minutes",
};

/** The effect of changing each key of core/tiers/balancer/schema/haproxy.ts on a running cluster. */
export const HAPROXY_OPTION_CHANGE_EFFECTS: Record<string, StackKeyEffect> = {
  ...Object.fromEntries(
    [...listSchemaKeys(backendOptionsSchema, "services.<name>"), ...listSchemaKeys(haproxySchema, "haproxy")].map(
      ({ key }) => [key, defineStackKeyEffect("handover", DETAILS[key] ?? "")],
    ),
  ),
  "haproxy.maxHeaderSize": defineStackKeyEffect(
    "restart",
    "The load balancers are updated first. Applications whose runtime limits the header size then restart",
  ),
};
