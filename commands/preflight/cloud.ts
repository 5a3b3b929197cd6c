import { REFUSAL_WARNING_PREFIX } from "../../core/diff/checkOverwrite.ts";
import { containsProblemReport } from "../../core/config/problems.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";

/**
 * Runs the preflight checks of an OpenStack stack through `pulumi preview`. Returns the report and the command's exit
 * code.
 */
export async function runCloudPreflight(stack: Stack, subject = "cloud"): Promise<{ text: string; code: number }> {
  const { code, stdout, stderr } = await stack.preview(["--json"]);
  const { diagnostics = [] } = JSON.parse(stdout.startsWith("{") ? stdout : "{}") as {
    diagnostics?: { severity: string; message: string }[];
  };
  const messages = diagnostics
    .filter(({ severity }) => ["warning", "error"].includes(severity))
    .map(({ message }) => message.trimEnd());
  if (messages.some((each) => each.includes(REFUSAL_WARNING_PREFIX))) return { text: messages.join("\n"), code: 1 };
  if (code === 0)
    return { text: [...messages, `The ${subject} checks passed. You can run \`pulumi up\`.`].join("\n"), code };
  const text = messages.join("\n") || stdout + stderr;
  return { text, code: containsProblemReport(text) ? 1 : 2 };
}
