import { tryConnect } from "../../clients/tryConnect.ts";
import type { Problem } from "../../core/config/problems.ts";

/**
 * Pulumi's official command plugin fails every login if the agent's socket is dead, although the stack has its own key.
 * The plugin inherits the variable from the engine, so the program can only stop the run before it changes anything.
 *
 * @param path the socket that the plugin will connect to, if any
 */
export async function checkSshAgent(path: string | undefined): Promise<Problem[]> {
  if (path === undefined || (await tryConnect({ path }, 5)) === undefined) return [];
  return [
    {
      path: "(SSH_AUTH_SOCK)",
      cause: `no SSH agent listens on ${path}, so Pulumi's command plugin would fail to log in to the servers`,
      hint: "run `unset SSH_AUTH_SOCK` and try again; ha-cluster needs no agent",
    },
  ];
}
