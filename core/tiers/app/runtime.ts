import type { SandboxOverrides } from "../../base/confinement.ts";
import { type ConfigFile, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import type { FieldValidationError } from "../../base/fields.ts";
import type { RequestCapacity } from "./capacity.ts";
import type { AppOptions } from "./options.ts";

/** The symlink to the running application release; a deployment switches the link and reloads app.service. */
export const CURRENT_RELEASE_SYMLINK = "/srv/app/current";

/**
 * Every runtime must keep an idle connection open for at least this long, so that HAProxy always closes it first.
 * Otherwise a request could be sent on a connection that the runtime is closing.
 */
export const KEEP_ALIVE_SECONDS = 20;

/** The wrapper that resolves the release's symlink and activates its Python virtual environment, if it has one. */
export const APP_EXEC_SCRIPT = `${SERVER_SCRIPTS_DIR}/app-exec.sh`;

/** Renders the systemd directives that run a command in the current release. */
export function renderExecStartInRelease(command: string): string {
  return `WorkingDirectory=${CURRENT_RELEASE_SYMLINK}\nExecStart=${APP_EXEC_SCRIPT} ${command}\nTimeoutStopSec=35\n`;
}

/** The runtime-specific part of app.service (systemd.service(5)). A reload activates a new release; without ExecReload, a restart does. */
export interface AppService {
  /** Additional lines for the `[Unit]` section of app.service. */
  unit?: string;
  type: "notify" | "simple";
  /**
   * Renders lines for the `[Service]` section of app.service. `engine` is the stack's database engine, if it has one.
   */
  start: (engine?: string) => string;
}

/** The settings of a group from which its runtime's configuration files are rendered. */
export interface RuntimeSettings extends AppOptions {
  capacity: RequestCapacity;
  /** The group's name in its servers' names, which stays the same if the group is renamed. */
  serversNamed?: string;
  shared?: string[];
  maxHeaderSize?: number;
  port?: number;
  environment?: readonly (readonly [name: string, value: string])[];
  variableTemplates?: readonly (readonly [name: string, template: unknown])[];
}

/** The settings for the application's systemd service. `internal` is the IP address that the application listens on. */
export interface AppServiceSettings extends RuntimeSettings {
  runtime: string;
  internal: string;
  port: number;
}

/**
 * An application runtime. Each has a subfolder with this definition, its server script (`runtime-NAME.sh`), and the
 * sample application that serves until the first release is deployed.
 */
export interface Runtime {
  /** The values of the `'@NAME@'` placeholders in its server scripts. */
  scriptConstants?: Record<string, string | number>;
  /** The default process and thread counts, which the stack file can override. */
  capacity: RequestCapacity;
  /** The setting, `processes` or `threads`, that cannot be configured for this runtime. */
  fixedCapacitySetting?: "processes" | "threads";
  /** Set if an open WebSocket occupies no worker thread, so that WebSockets need not be queued. */
  hasAsyncWebSockets?: true;
  /** Set if the download of a static file occupies no worker thread. */
  sendsFilesWithoutThread?: true;
  /**
   * Set if app.service is a web server that serves files itself, and the workers run in another unit. The web server
   * must support FILES_ONLY and PROXIED_HTTPS_ADDRESS; see proxy/proxySettings.ts.
   */
  hasWebServer?: true;
  /**
   * The private memory of each process in MiB, measured with the sample application. Absent for a single-process
   * runtime.
   */
  memoryMibPerProcess?: number;
  /** The runtime-specific stack file keys that this runtime accepts. A key that no runtime lists applies to all. */
  supportedOptions: (keyof AppOptions)[];
  /** Set if a release is a container image, inside which app-exec.sh runs every command. */
  runsImages?: true;
  /** The group's `command` if it sets none. `planCustomService` then plans the service for every command. */
  defaultCommand?: string;
  /** How the sandbox of the application, its workers and its jobs differs from the default. */
  sandboxOverrides?: SandboxOverrides;
  /** An `Environment=` line with default variables for the application and its background workers. */
  environmentDirective?: string;
  /** Renders additional lines of app.env, which the application and all of its commands read. */
  renderEnvironment?: (options: AppOptions) => string;
  /** How many database connections each worker may hold, if that can be more than one. */
  countConnectionsPerWorker?: (options: AppOptions) => number;
  /** Validates one entry of `phpSettings`. */
  checkSetting?: (name: string, value: unknown) => FieldValidationError | undefined;
  systemdService: AppService;
  /** Returns a replacement for `systemdService` if the group's entry point or build step needs one. */
  planCustomService?: (settings: AppServiceSettings) => AppService | undefined;
  /**
   * Renders the runtime's configuration files and additional systemd units, which are identical on all servers of a
   * group. Changing one restarts the application.
   */
  renderConfigFiles: (settings: RuntimeSettings) => ConfigFile[];
  /** Renders further files and units, whose change does not restart the application. */
  renderHelperFiles?: (settings: RuntimeSettings) => ConfigFile[];
  /**
   * The runtime's own folder in /var/cache. An existing host that already has this folder is refused. The folder is
   * deleted when ha-cluster stops managing the host.
   */
  cacheDirectory?: string;
  /**
   * Regular expressions for the packages that only `ha-cluster patch` updates. The application loads some of their
   * files lazily, and would mix old and new ones until it restarts.
   */
  heldPackages: string[];
  /** The files of the sample application, relative to `sample/`. */
  sampleAppFiles: string[];
}
