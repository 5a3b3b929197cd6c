import { REFUSED } from "../../core/diff/checkOverwrite";
import { containsProblemReport } from "../../core/config/problems";
import type { Stack } from "../../clients/pulumi/stack";

/** What the program says of a stack whose machines it makes. @returns with the exit code of `npm run preflight` */
export async function askTheCloud(stack: Stack): Promise<{ text: string; code: number }> {
  const { code, stdout, stderr } = await stack.preview(["--json"]);
  const { diagnostics = [] } = JSON.parse(stdout.startsWith("{") ? stdout : "{}") as {
    diagnostics?: { severity: string; message: string }[];
  };
  const said = diagnostics
    .filter(({ severity }) => ["warning", "error"].includes(severity))
    .map(({ message }) => message.trimEnd());
  if (said.some((each) => each.includes(REFUSED))) return { text: said.join("\n"), code: 1 };
  if (code === 0) return { text: [...said, "Asked the cloud. `pulumi up` can begin."].join("\n"), code };
  const text = said.join("\n") || stdout + stderr;
  return { text, code: containsProblemReport(text) ? 1 : 2 };
}
