import type { ConfigFile } from "../../base/file";
import type { Capacity } from "./capacity";

/** Where the running release is linked; a deployment switches the link and reloads app.service. */
export const CURRENT_RELEASE = "/srv/app/current";

/**
 * What applications run on. A folder beside this file has all that is known of one: this, the scripts that machines have of it
 * (`runtime-NAME.sh`), and the sample that answers until a release of the customer's is deployed.
 */
export interface Runtime {
  /** Unless the stack file says otherwise. */
  capacity: Capacity;
  /** What of that it can have no other number of. */
  fixed?: "processes" | "threads";
  /** Set if an open WebSocket occupies no worker thread, so that load balancers need not count it. */
  hasAsyncWebSockets?: true;
  /** MiB that each process has for itself when it has answered, with the sample; absent where there is one alone. */
  memory?: number;
  /** What app.service says that no other runtime's does, as in systemd.service(5). A reload, or else a restart, has it run another release. */
  service: {
    /** Lines of `[Unit]`. */
    unit?: string;
    type: "notify" | "simple";
    /** Lines of `[Service]`. @param engine of the databases, where they are this program's */
    start: (engine?: string) => string;
  };
  /** Its settings, and services beside that one, the same on every server of a group. The application restarts for them. */
  files: (capacity: Capacity) => ConfigFile[];
  /** A folder of /var/cache in which it writes and deletes. A host that has it is refused, and one that is given back loses it. */
  folder?: string;
  /** Find in these the numbers of {@link capacity} that are not fixed. */
  says: RegExp[];
  /**
   * Regular expressions for packages that nothing updates but `npm run patch`, as for databases: the application loads some of their files only
   * when it needs them, and runs on the old ones until it restarts.
   */
  held: string[];
  /** Files of the application that answers until a release of the customer's is deployed, by their paths in it; in `sample/`. */
  sample: string[];
}
