import { EncryptedSecret } from "../../../base/encrypted.ts";
import type { Problem } from "../../../config/problems.ts";
import { hasKey, sortedEntries, type PartialStackFile } from "../../../config/schema/draft.ts";
import { setSecretHint } from "../../../config/schema/issues.ts";
import { formatNameList, findClosestMatch, quote } from "../../../config/schema/messages.ts";

const TRANSPORTS = ["multicast", "unicast"];

export function* checkVrrp(draft: PartialStackFile): Generator<Problem> {
  const { vrrp } = draft;
  if (vrrp?.advertInterval !== undefined) yield* checkAdvertInterval(vrrp.advertInterval);
  yield* checkRouterIds(draft);
  yield* checkVrrpVersion(vrrp);
  yield* checkVrrpPassword(vrrp);
  for (const [instance, lines = []] of sortedEntries(vrrp?.extraLines))
    yield* checkExtraLines(`vrrp.extraLines.${instance}`, lines);
  if (vrrp?.transport !== undefined && !TRANSPORTS.includes(vrrp.transport)) {
    const suggestion = findClosestMatch(vrrp.transport, TRANSPORTS);
    yield {
      path: "vrrp.transport",
      cause: `${quote(vrrp.transport)} is not a supported VRRP transport; supported: ${formatNameList(TRANSPORTS)}`,
      hint: suggestion === undefined ? "use unicast, or remove the key" : `did you mean \`${suggestion}\`?`,
    };
  }
}

/** Matches the settings of a `vrrp_instance` that ha-cluster writes itself, or that would break a VIP handover. */
const RESERVED_SETTING_PATTERN =
  /^\s*(state|group|interface|virtual_router_id|priority|advert_int|version|\w+_src_ip|unicast_\w+|virtual_ipaddress\w*|authentication|include\w?|nopreempt|preempt_delay|use_vmac)\b/;

function* checkExtraLines(path: string, lines: readonly (string | undefined)[]): Generator<Problem> {
  let depth = 0;
  for (const [index, line = ""] of lines.entries()) {
    const [, keyword] = RESERVED_SETTING_PATTERN.exec(line) ?? [];
    if (keyword !== undefined)
      yield {
        path: `${path}[${index}]`,
        cause: `\`${keyword}\` conflicts with the VRRP settings that ha-cluster uses to move the VIPs`,
        hint: "remove the line, and use the keys under `vrrp` and `vips`",
      };
    if (depth >= 0) depth += line.split("{").length - line.split("}").length;
  }
  if (depth !== 0)
    yield { path, cause: "has unbalanced braces", hint: "close exactly the blocks that these lines open" };
}

type RouterIds = Record<"ipv4" | "ipv6" | "internal", number>;

/** Returns the virtual router ID of each VRRP instance. IDs that are not set count up from `first`. */
export function resolveRouterIds(
  first: number,
  configured: { [Instance in keyof RouterIds]?: number | undefined },
): RouterIds {
  const { ipv4 = first, ipv6 = first + 1, internal = first + 2 } = configured;
  return { ipv4, ipv6, internal };
}

/**
 * Checks that VRRP router IDs are unique. VRRP only requires this per network, so on existing hosts the internal
 * instance may reuse the ID of an external one.
 */
function* checkRouterIds({ vrrp, machines }: PartialStackFile): Generator<Problem> {
  const owners = new Map<number, string>();
  const external = ["ipv4", "ipv6"] as const;
  const instances = machines?.source === "existing" ? external : ([...external, "internal"] as const);
  const { firstRouterId: first, routerIds: configured } = vrrp ?? {};
  for (const instance of instances) {
    const usesDefault = first !== undefined && !hasKey(configured, instance);
    const id = usesDefault ? resolveRouterIds(first, {})[instance] : configured?.[instance];
    if (id === undefined) continue;
    const owner = owners.get(id);
    if (owner !== undefined) {
      yield {
        path: `vrrp.routerIds.${instance}`,
        cause: `${id} is already the router ID of \`${owner}\``,
        hint: "give each VRRP instance an ID that no other VRRP router on the network uses",
      };
    }
    owners.set(id, owner ?? instance);
  }
}

type PartialVrrpSettings = PartialStackFile["vrrp"];

function* checkVrrpVersion(vrrp: PartialVrrpSettings): Generator<Problem> {
  const interval = vrrp?.advertInterval;
  if (vrrp?.version === 2 && interval !== undefined && !Number.isInteger(interval)) {
    yield {
      path: "vrrp.version",
      cause: `VRRP version 2 supports only whole seconds, but \`advertInterval\` is ${interval} s`,
      hint: "set `version: 3`, or remove the key",
    };
  }
}

/**
 * The maximum length of a VRRP password (RFC 2338 section 5.3.6). keepalived truncates longer passwords, and a
 * hand-written configuration may rely on that.
 */
const MAX_VRRP_PASSWORD_LENGTH = 8;

function* checkVrrpPassword(vrrp: PartialVrrpSettings): Generator<Problem> {
  if (!vrrp || !hasKey(vrrp, "password")) return;
  const path = "vrrp.password";
  const isFractional = vrrp.advertInterval !== undefined && !Number.isInteger(vrrp.advertInterval);
  if (vrrp.authentication === false || vrrp.version === 3 || isFractional) {
    yield {
      path,
      cause:
        "is set, but VRRP authentication is off: it requires version 2, a whole-second `advertInterval` and `authentication: true`",
      hint: "remove it",
    };
  }
  const { password } = vrrp;
  if (password === undefined || password instanceof EncryptedSecret) return;
  const text = password.trim();
  if (text.length > MAX_VRRP_PASSWORD_LENGTH) {
    yield {
      path,
      cause: `has ${text.length} characters, but VRRP uses only ${MAX_VRRP_PASSWORD_LENGTH}; keepalived ignores the rest`,
      hint: `set it to the first ${MAX_VRRP_PASSWORD_LENGTH} characters`,
    };
  } else if (!/^[A-Za-z0-9_.,:;+*/=@%^~-]+$/.test(text)) {
    yield {
      path,
      cause: "is empty, or contains a character that is special in keepalived.conf",
      hint: setSecretHint(["vrrp", "password"]),
    };
  }
}

function* checkAdvertInterval(seconds: number): Generator<Problem> {
  const path = "vrrp.advertInterval";
  if (seconds < 0.1 || seconds > 10) {
    yield {
      path,
      cause: `${seconds} s is outside the allowed range of 0.1 s to 10 s`,
      hint: "use 1, or a fraction such as 0.2 for faster failover",
    };
  } else if (seconds >= 1 && !Number.isInteger(seconds)) {
    yield {
      path,
      cause: `${seconds} s is not allowed: an interval above 1 s must be a whole number of seconds`,
      hint: `use a whole number, for example ${Math.round(seconds)}, or a value below 1`,
    };
  } else if (Math.abs(seconds * 100 - Math.round(seconds * 100)) > 1e-9) {
    // VRRPv3 sends the interval in hundredths of a second: RFC 5798 section 5.2.7.
    yield {
      path,
      cause: `${seconds} s is not a multiple of 0.01 s`,
      hint: `use ${Math.round(seconds * 100) / 100}`,
    };
  }
}
