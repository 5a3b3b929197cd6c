import { bootVolumeChangeEffects } from "../../base/bootVolume.ts";
import {
  defineStackKeyEffect,
  IMAGE_CHANGE_EFFECT,
  type StackKeyEffect,
  describeSshSettingChanges,
} from "../../base/effect.ts";

const BUILD_CHANGE_EFFECT = defineStackKeyEffect(
  "restart",
  "The release gets a new name, and is built, migrated and rolled out like a new release. With `deployKeys`, that happens at the next `ha-cluster deploy`",
);
const STARTUP_CHANGE_EFFECT = defineStackKeyEffect("restart", "Applications drain and restart one at a time");
const VARIABLE_CHANGE_EFFECT = defineStackKeyEffect(
  "restart",
  "Applications drain and restart one at a time. If the build reads the variable, then run `ha-cluster rebuild`",
);
const SMTP_CHANGE_EFFECT = defineStackKeyEffect("reload", "Nothing restarts, and the next mail uses the new value");
const REGISTRY_CHANGE_EFFECT = defineStackKeyEffect("reload", "Nothing restarts, and the next pull uses the new login");
const WORKER_CHANGE_EFFECT = defineStackKeyEffect(
  "reload",
  "Each server restarts the background workers whose command changed, and stops removed workers. Workers also restart with every application release",
);
const JOB_CHANGE_EFFECT = defineStackKeyEffect(
  "reload",
  "The change applies from the job's next run. Removing a job stops a run in progress. The application does not restart",
);

/** What changing each key of an application group does to a running cluster. */
export const APP_SETTING_CHANGE_EFFECTS: Record<string, StackKeyEffect> = {
  "appServers.<name>.runtime": {
    effect: "refused",
    details:
      "An application release is built for one runtime. Add a server group with the new runtime, then point the services to that group. Only `python`, `node` and `static` can replace each other in place",
  },
  "appServers.<name>.release": {
    effect: "restart",
    details:
      "Application servers drain and switch to the new release one at a time. If the release fails to load or respond, that server keeps the old release and `pulumi up` stops. If `release` is removed, servers keep their current release",
  },
  "appServers.<name>.deployKeys.<name>": defineStackKeyEffect(
    "reload",
    "Servers keep their running release; only the sample application is replaced, by a placeholder. Removing a key closes the open connections of all deploy keys",
  ),
  "appServers.<name>.keepReleases": {
    effect: "reload",
    details:
      "Nothing restarts. If `keepReleases` is lowered, each server immediately deletes its oldest application releases, except the current and the previous one",
  },
  "appServers.<name>.packages": defineStackKeyEffect(
    "restart",
    "One server at a time installs the new packages, then drains and restarts the application. A package that is removed from the list stays installed",
  ),
  "appServers.<name>.dependencies": BUILD_CHANGE_EFFECT,
  "appServers.<name>.packageIndex": defineStackKeyEffect("nothing", "The next build uses the new index"),
  "appServers.<name>.build": BUILD_CHANGE_EFFECT,
  "appServers.<name>.buildOnEachServer": defineStackKeyEffect("nothing", "The change applies from the next build"),
  "appServers.<name>.wsgi": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.asgi": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.jar": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.command": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.writable": defineStackKeyEffect(
    "reload",
    "Nothing restarts. An added folder becomes writable immediately, and a removed folder is read-only from the next release. Only an image or a PHP application restarts, one server at a time",
  ),
  "appServers.<name>.disposable": defineStackKeyEffect(
    "reload",
    "Nothing restarts. The next release starts without the files in an added folder, and pruning deletes them",
  ),
  "appServers.<name>.rotateLogs": defineStackKeyEffect("reload", "Nothing restarts"),
  "appServers.<name>.static.<name>": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.exclude": defineStackKeyEffect(
    "restart",
    "If the list of files changes, they are rolled out as a new release",
  ),
  "appServers.<name>.include": defineStackKeyEffect("nothing", "The change applies to the next release"),
  "appServers.<name>.assets": defineStackKeyEffect(
    "reload",
    "Nothing restarts. The change applies fully from the next release. Only an image restarts, one server at a time",
  ),
  "appServers.<name>.documentRoot": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.smtp.host": defineStackKeyEffect(
    "restart",
    "Adding or removing `smtp` drains and restarts the applications one at a time. Changing the host restarts nothing",
  ),
  "appServers.<name>.smtp.port": SMTP_CHANGE_EFFECT,
  "appServers.<name>.smtp.from": SMTP_CHANGE_EFFECT,
  "appServers.<name>.smtp.user": SMTP_CHANGE_EFFECT,
  "appServers.<name>.smtp.tls": SMTP_CHANGE_EFFECT,
  "appServers.<name>.registry.host": REGISTRY_CHANGE_EFFECT,
  "appServers.<name>.registry.user": REGISTRY_CHANGE_EFFECT,
  "appServers.<name>.database": defineStackKeyEffect(
    "restart",
    "The database and its account are created, and then applications restart one at a time. A `release` is built and migrated again. No data is copied or deleted. An account that no group uses is locked at the end. To return to the built-in database, set `app` instead of removing the key. Refused while the servers use `readsPasswordFile`",
  ),
  "appServers.<name>.connectionUrls": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.phpSettings.<name>": STARTUP_CHANGE_EFFECT,
  "appServers.<name>.jobs.<name>.schedule": JOB_CHANGE_EFFECT,
  "appServers.<name>.jobs.<name>.command": JOB_CHANGE_EFFECT,
  "appServers.<name>.workers.<name>": WORKER_CHANGE_EFFECT,
  "appServers.<name>.workers.<name>.command": WORKER_CHANGE_EFFECT,
  "appServers.<name>.workers.<name>.singleton": defineStackKeyEffect(
    "reload",
    "Each server in turn stops the worker and joins its election, or leaves the election and starts the worker. The application does not restart",
  ),
  "appServers.<name>.migrate": {
    effect: "nothing",
    details: "The new migration command first runs when the next application release is deployed",
  },
  "appServers.<name>.environment.<name>": VARIABLE_CHANGE_EFFECT,
  "appServers.<name>.secrets.<name>": VARIABLE_CHANGE_EFFECT,
  "appServers.<name>.uses": {
    effect: "restart",
    details:
      "Once the data stores are healthy, applications restart one at a time with the stores' connection settings in their environment",
  },
  "appServers.<name>.shared": {
    effect: "restart",
    details:
      "Applications drain and restart one at a time. The existing files of a new shared folder are copied to the storage, and the files of a removed folder stay on the storage. To remove the key, deploy `shared: []` first",
  },
  "appServers.<name>.readsPasswordFile": {
    effect: "restart",
    details:
      "Applications restart one at a time with `DATABASE_PASSWORD_FILE` instead of `DATABASE_PASSWORD`, or the reverse. The release must read that variable, and can be deployed in the same run",
  },
  "appServers.<name>.processes": {
    effect: "restart",
    details: "Applications drain and restart one at a time",
  },
  "appServers.<name>.threads": {
    effect: "restart",
    details: "Applications drain and restart one at a time",
  },
  "appServers.<name>.port": {
    effect: "restart",
    details:
      "Each application server listens on the new port and redirects the old port to it. The load balancers then switch to the new port one at a time, and the redirects are removed. The change is refused for existing `hosts`, whose firewall is not managed: add a group with the new port instead",
  },
  "appServers.<name>.perDatacenter": {
    effect: "come and go",
    details:
      "New servers copy the current release from another server of the group before they receive requests. A run must keep at least one of the group's servers",
  },
  "appServers.<name>.flavor": {
    effect: "stop",
    details: "Servers are drained and resized one at a time",
  },
  ...bootVolumeChangeEffects("appServers.<name>"),
  "appServers.<name>.image": IMAGE_CHANGE_EFFECT,
  "appServers.<name>.slots": {
    effect: "refused",
    details: "A group's slot numbers determine its servers' IP addresses, and cannot be changed after creation",
  },
  "appServers.<name>.serversNamed": {
    effect: "refused",
    details:
      "Server names cannot be changed after creation. When you rename an application group, set `serversNamed` to the old name to keep its servers",
  },
  "appServers.<name>.addresses": defineStackKeyEffect(
    "handover",
    "Only the load balancers are reconfigured. [Switching a group between `addresses` and `hosts`](change-a-cluster.md#change-existing-application-hosts) takes one `pulumi up`",
  ),
  "appServers.<name>.hosts.<name>.datacenter": defineStackKeyEffect(
    "restart",
    "The application restarts with the new datacenter name",
  ),
  "appServers.<name>.hosts.<name>.release": defineStackKeyEffect(
    "nothing",
    "`pulumi up` fails if the host's operating system release differs from the stack file",
  ),
  "appServers.<name>.hosts.<name>.internal": defineStackKeyEffect(
    "refused",
    "An application host's internal address cannot change while load balancers send requests to it. Remove the host, run `pulumi up`, then add the host with the new address",
  ),
  ...describeSshSettingChanges("appServers.<name>.hosts.<name>", "restart"),
};
