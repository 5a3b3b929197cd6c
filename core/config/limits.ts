import { CST, type Document, isAlias, isCollection, isNode, isPair, isScalar, Lexer, Parser } from "yaml";
import type { Problem } from "./problems.ts";
import type { PartialStackFile } from "./schema/draft.ts";

/** The limits of a stack file. Size, nodes and depth count each alias as the value that it stands for. */
export const STACK_FILE_LIMITS = {
  bytes: 1024 * 1024,
  /** The maximum number of YAML nodes: keys, values, lists and maps. */
  nodes: 20_000,
  /** The maximum nesting depth of lists and maps, including the top-level map. */
  depth: 32,
  aliases: 1000,
  /**
   * The maximum number of services. Planning time grows quadratically with the number of services and routing rules.
   */
  services: 1000,
  /** The maximum number of combinations of a host name and a URL path, over all services. */
  routes: 5000,
  /**
   * The maximum number of HAProxy routing rules. For each URL path, all exact host names of a service share one rule.
   */
  rules: 2000,
} as const;

/** The maximum number of lexer tokens in one YAML node, including its anchor, tag and punctuation. */
const MAX_TOKENS_PER_YAML_NODE = 6;

const WHOLE_FILE_LOCATION = "(stack file)";

export const FILE_TOO_LARGE_PROBLEM: Problem = {
  path: WHOLE_FILE_LOCATION,
  cause: `is larger than the limit of ${STACK_FILE_LIMITS.bytes / 1024 ** 2} MiB`,
  hint: "check that this is the right file; put application data into the release, not into the stack file",
};

const TOO_MANY_YAML_NODES_PROBLEM: Problem = {
  path: WHOLE_FILE_LOCATION,
  cause: `has more than the limit of ${STACK_FILE_LIMITS.nodes} keys and values`,
  hint: "check that this is the right file, or split the cluster into several stacks",
};

const TOO_MANY_ALIASES: Problem = {
  path: WHOLE_FILE_LOCATION,
  cause: `has more than the limit of ${STACK_FILE_LIMITS.aliases} aliases (*name)`,
  hint: "replace some YAML aliases with the values that they refer to",
};

const ALIASES_TOO_LARGE: Problem = {
  path: WHOLE_FILE_LOCATION,
  cause: `has aliases (*name) that expand it beyond the limit of ${STACK_FILE_LIMITS.nodes} keys and values, or ${STACK_FILE_LIMITS.bytes / 1024 ** 2} MiB`,
  hint: "use fewer aliases of large values, and avoid aliases of values that contain aliases",
};

export function formatLineLocation(text: string, offset: number): string {
  return `(line ${text.slice(0, offset).split("\n").length})`;
}

function reportNestingTooDeep(text: string, offset: number): Problem {
  return {
    path: formatLineLocation(text, offset),
    cause: `nests lists and maps deeper than the limit of ${STACK_FILE_LIMITS.depth} levels`,
    hint: "look for brackets that are not closed, or for indentation that grows with each line",
  };
}

/**
 * Rejects text that would take long to parse or overflow the parser's stack. Stops reading as soon as a limit is
 * exceeded.
 */
export function checkTextLimits(text: string): Problem | undefined {
  if (Buffer.byteLength(text) > STACK_FILE_LIMITS.bytes) return FILE_TOO_LARGE_PROBLEM;
  const parser = new Parser();
  let tokens = 0;
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme));
    // Add 2, because the YAML parser's stack also holds the document and the current scalar.
    if (parser.stack.length > STACK_FILE_LIMITS.depth + 2) return reportNestingTooDeep(text, parser.offset);
    const type = CST.tokenType(lexeme);
    if (type === "space" || type === "newline" || type === "comment") continue;
    if (++tokens > STACK_FILE_LIMITS.nodes * MAX_TOKENS_PER_YAML_NODE) return TOO_MANY_YAML_NODES_PROBLEM;
  }
  return undefined;
}

interface ExpandedYamlSize {
  nodes: number;
  bytes: number;
  depth: number;
}

const ZERO_YAML_SIZE: ExpandedYamlSize = { nodes: 0, bytes: 0, depth: 0 };

/** Checks the size, depth and alias limits of a parsed YAML document, without expanding its aliases. */
export function checkDocumentLimits(document: Document, text: string): Problem | undefined {
  const anchors = new Map<string, ExpandedYamlSize>();
  const written = { nodes: 0, aliases: 0 };
  let tooDeepAt: number | undefined;

  function measure(node: unknown, level: number): ExpandedYamlSize {
    if (!isNode(node)) return ZERO_YAML_SIZE;
    written.nodes++;
    let size: ExpandedYamlSize = {
      nodes: 1,
      bytes: isScalar(node) ? Buffer.byteLength(node.source ?? "") : 0,
      depth: 0,
    };
    if (isAlias(node)) {
      written.aliases++;
      size = anchors.get(node.source) ?? ZERO_YAML_SIZE;
    } else if (isCollection(node)) {
      size.depth = 1;
      for (const child of node.items.flatMap((item) => (isPair(item) ? [item.key, item.value] : [item]))) {
        const inner = measure(child, level + 1);
        size.nodes += inner.nodes;
        size.bytes += inner.bytes;
        size.depth = Math.max(size.depth, inner.depth + 1);
      }
    }
    if (level + size.depth > STACK_FILE_LIMITS.depth) tooDeepAt ??= node.range?.[0] ?? 0;
    if (node.anchor !== undefined) anchors.set(node.anchor, size);
    return size;
  }

  const expanded = measure(document.contents, 0);
  if (written.aliases > STACK_FILE_LIMITS.aliases) return TOO_MANY_ALIASES;
  if (written.nodes > STACK_FILE_LIMITS.nodes) return TOO_MANY_YAML_NODES_PROBLEM;
  if (expanded.nodes > STACK_FILE_LIMITS.nodes || expanded.bytes > STACK_FILE_LIMITS.bytes) return ALIASES_TOO_LARGE;
  return tooDeepAt === undefined ? undefined : reportNestingTooDeep(text, tooDeepAt);
}

/** Rejects a stack file with so many services, routes or routing rules that planning the cluster would be slow. */
export function checkServiceLimits({ services = {} }: PartialStackFile): Problem | undefined {
  const counts = { services: 0, routes: 0, rules: 0 };
  for (const service of Object.values(services)) {
    const { hosts = [], paths = [] } = service ?? {};
    const wildcards = hosts.filter((host) => host?.startsWith("*")).length;
    counts.services++;
    counts.routes += (hosts.length || 1) * (paths.length || 1);
    counts.rules += (wildcards + Number(hosts.length > wildcards) || 1) * (paths.length || 1);
  }
  const exceeded = SERVICE_LIMITS.find(({ limit }) => counts[limit] > STACK_FILE_LIMITS[limit]);
  if (!exceeded) return undefined;
  const { limit, unit, hint } = exceeded;
  return {
    path: "services",
    cause: `has ${counts[limit]} ${unit}, and the limit is ${STACK_FILE_LIMITS[limit]}`,
    hint,
  };
}

const SERVICE_LIMITS = [
  {
    limit: "services",
    unit: "services",
    hint: "merge services that use the same servers by listing several `hosts`, or split the cluster into several stacks",
  },
  {
    limit: "routes",
    unit: "combinations of a host name and a path",
    hint: "use wildcards such as *.example.com, or fewer `paths`",
  },
  {
    limit: "rules",
    unit: "routing rules",
    hint: "use fewer wildcards in `hosts` or fewer `paths`, or split the cluster into several stacks",
  },
] as const;
