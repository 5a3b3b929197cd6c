import { EncryptedSecret } from "../../base/encrypted.ts";
import type { Problem } from "../problems.ts";

const MIN_ROOT_SECRET_LENGTH = 32;
const MIN_DISTINCT_CHARACTERS = 8;

/** The fix to suggest when the stack's `rootSecret` is unusable. */
export const NEW_ROOT_SECRET_HINT =
  "generate a new root secret with `echo v2.$(openssl rand -base64 33) | pulumi config set --secret ha-cluster:rootSecret`";

export function* checkRootSecretStrength(root: string | EncryptedSecret | undefined): Generator<Problem> {
  if (root === undefined || root instanceof EncryptedSecret) return;
  const path = "rootSecret";
  if (root.length < MIN_ROOT_SECRET_LENGTH) {
    yield {
      path,
      cause: `has ${root.length} characters, but needs at least ${MIN_ROOT_SECRET_LENGTH}, because the stack's other secrets are derived from it`,
      hint: NEW_ROOT_SECRET_HINT,
    };
  } else if (isRepeatedPattern(root) || isCharacterSequence(root) || new Set(root).size < MIN_DISTINCT_CHARACTERS) {
    yield {
      path,
      cause: "is easy to guess: it is a repeated pattern, is a sequence, or has too few distinct characters",
      hint: NEW_ROOT_SECRET_HINT,
    };
  }
}

/** Whether the text repeats a shorter pattern. The last repetition may be incomplete. */
function isRepeatedPattern(text: string): boolean {
  const maxPeriod = Math.floor(text.length / 2);
  return Array.from({ length: maxPeriod }, (_, index) => index + 1).some(
    (period) => text.slice(period) === text.slice(0, -period),
  );
}

/** Whether the text mostly counts up or down, as the alphabet does. */
function isCharacterSequence(text: string): boolean {
  const steps = Array.from(
    { length: text.length - 1 },
    (_, index) => text.charCodeAt(index + 1) - text.charCodeAt(index),
  );
  return steps.filter((step) => Math.abs(step) <= 1).length > steps.length * 0.75;
}
