import { quoteSystemdArgument } from "../../base/shell.ts";
import type { AppOptions } from "./options.ts";
import { type AppService, type AppServiceSettings, renderExecStartInRelease } from "./runtime.ts";
import { getAppRuntime } from "./runtimes.ts";

/** The stack file keys that select how the application starts. A group may set at most one. */
export const ENTRY_POINT_KEYS = ["wsgi", "asgi", "jar", "command"] as const;

/** Returns the part of app.service that starts the application. */
export function planAppService(settings: AppServiceSettings): AppService {
  const { command, port } = settings;
  const runtime = getAppRuntime(settings);
  if (command === undefined || runtime.defaultCommand !== undefined)
    return runtime.planCustomService?.(settings) ?? runtime.systemdService;
  return {
    type: "simple",
    start: () => `${runtime.environmentDirective ?? ""}Environment=PORT=${port} HA_SET_WEB_CONCURRENCY=1
${renderExecStartInRelease(`/bin/sh -c ${quoteSystemdArgument(command)}`)}RestartForceExitStatus=0
`,
  };
}

/** Whether the application holds a connection without a worker thread. This is assumed for any `command`. */
export function isEventDriven({ asgi, command }: AppOptions): boolean {
  return asgi !== undefined || command !== undefined;
}

/** Whether the application holds a WebSocket without a worker thread. */
export function hasAsyncWebSockets(group: AppOptions & { runtime: string }): boolean {
  return isEventDriven(group) || getAppRuntime(group).hasAsyncWebSockets === true;
}

/** Whether ha-cluster configures how long the application's server keeps an idle connection open. */
export function hasKnownKeepAlive({ runtime, jar, command }: AppOptions & { runtime?: string }): boolean {
  return runtime !== undefined && jar === undefined && command === undefined;
}
