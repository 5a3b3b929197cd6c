import type { ConfigFile } from "../../base/file";
import type { Capacity } from "./capacity";

/** Where the running release is linked; a deployment switches the link and reloads app.service. */
export const CURRENT_RELEASE = "/srv/app/current";

/**
 * An application runtime. Each has a subfolder with this definition, its server script (`runtime-NAME.sh`), and the
 * sample application that serves until the first release is deployed.
 */
export interface Runtime {
  /** The default, which the stack file can override. */
  capacity: Capacity;
  /** The part of the capacity that cannot be configured. */
  fixed?: "processes" | "threads";
  /** Set if an open WebSocket occupies no worker thread, so that load balancers need not count it. */
  hasAsyncWebSockets?: true;
  /** The private memory of each process in MiB, after serving the sample. Absent for a single-process runtime. */
  memory?: number;
  /** The runtime-specific part of app.service (systemd.service(5)). A reload activates a new release; without ExecReload, a restart does. */
  service: {
    /** Lines of `[Unit]`. */
    unit?: string;
    type: "notify" | "simple";
    /** Lines of `[Service]`. @param engine the database engine, if this stack manages the databases */
    start: (engine?: string) => string;
  };
  /** Its configuration files and additional units, identical on all servers of a group. A change restarts the application. */
  files: (capacity: Capacity) => ConfigFile[];
  /** A folder in /var/cache that the runtime owns. An existing host that already has it is refused, and releasing a host deletes it. */
  folder?: string;
  /** Patterns that extract the configurable numbers of {@link capacity} from {@link files}. */
  capacityPatterns: RegExp[];
  /**
   * Regular expressions for the packages that only `ha-cluster patch` updates. The application loads some of their
   * files lazily, and would mix old and new ones until it restarts.
   */
  heldPackages: string[];
  /** The files of the sample application, relative to `sample/`. */
  sample: string[];
}
