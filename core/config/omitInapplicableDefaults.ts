import { isDeepStrictEqual } from "node:util";
import { listInapplicableKeys } from "./checks/machineSource.ts";
import { selectOwnKeys } from "./engineValues.ts";
import { applyProjectDefaults, type ProjectFile } from "./projectDefaults.ts";
import type { KeyPathSegment } from "./schema/messages.ts";
import { GENERATED_CONFIG_KEYS } from "../hosts/validateOwnConfigStack.ts";

type Section = Record<KeyPathSegment, unknown>;

/**
 * Removes the project's defaults that a stack without a cloud would refuse, such as `image`. Pulumi gives them to
 * every stack, and a stack file cannot unset them.
 */
export function omitInapplicableDefaults(raw: Section, project: ProjectFile): Section {
  const usesOwnFiles = "ownConfig" in raw && getAtPath(raw, ["machines", "source"]) === "existing";
  const defaults = selectOwnKeys(applyProjectDefaults({}, project));
  return [...listInapplicableKeys(raw), ...(usesOwnFiles ? GENERATED_CONFIG_KEYS : [])]
    .filter(
      (path) =>
        getAtPath(raw, path) !== undefined && isDeepStrictEqual(getAtPath(raw, path), getAtPath(defaults, path)),
    )
    .reduce(omitPath, raw);
}

function getAtPath(section: Section, path: KeyPathSegment[]): unknown {
  return path.reduce<unknown>((parent, key) => (parent as Section | undefined)?.[key], section);
}

function omitPath(section: Section, [key = "", ...rest]: KeyPathSegment[]): Section {
  const { [key]: value = {}, ...others } = section;
  const remaining = rest.length === 0 ? {} : omitPath(value as Section, rest);
  return Object.keys(remaining).length === 0 ? others : { ...others, [key]: remaining };
}
