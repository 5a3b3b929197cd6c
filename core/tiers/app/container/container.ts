import { type ConfigFile, file, secretFile, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { quoteSystemdArgument } from "../../../base/shell.ts";
import { sortUnique } from "../../../base/collections.ts";
import { normalizeReleasePath } from "../options.ts";
import { type AppService, CURRENT_RELEASE_SYMLINK, type Runtime, type RuntimeSettings } from "../runtime.ts";
import { IMAGE_LAYOUT_FOLDER } from "./imageReference.ts";

/** The name in the group's `secrets` that holds the password of `registry.user`. The application does not get it. */
export const REGISTRY_PASSWORD_VARIABLE = "REGISTRY_PASSWORD";
const REGISTRY_PASSWORD_FILE = "/etc/ha-cluster/secrets/registry-password";

/** What run-in-image.py needs to know about the group. Workers read it too. */
const SETTINGS_FILE = "/etc/app/container.json";

/** Stands for the image's entry point and command, because an image is served like any other `command`. */
const OWN_COMMAND = "(from the image)";

const PORTS_UNIT = "app-ports.service";

/** Container images, which are unpacked and run without a daemon; see unpack-image.sh and run-in-image.py. */
export const container: Runtime = {
  scriptConstants: { CONTAINER_OWN_COMMAND: OWN_COMMAND, IMAGE_LAYOUT: IMAGE_LAYOUT_FOLDER },
  capacity: { processes: 2, threads: 12, isAutoSized: true },
  supportedOptions: ["command", "registry", "static"],
  runsImages: true,
  defaultCommand: OWN_COMMAND,
  sandboxOverrides: {
    RestrictNamespaces: "mnt pid user",
    SystemCallFilter: "@system-service @mount seccomp",
    // These cover parts of /proc, after which the kernel refuses the image its own. Only root could write there.
    ProtectHostname: undefined,
    ProtectKernelLogs: undefined,
    ProtectKernelTunables: undefined,
  },
  systemdService: planService(OWN_COMMAND),
  planCustomService: ({ command = OWN_COMMAND, port }) => planService(command, port),
  renderConfigFiles: (group) => {
    const variables = sortUnique(
      [...(group.environment ?? []), ...(group.variableTemplates ?? [])].map(([name]) => name),
    );
    const settings = { port: group.port, folders: listImageFolders(group), variables };
    return [file(SETTINGS_FILE, `${JSON.stringify(settings, undefined, 2)}\n`)];
  },
  renderHelperFiles,
  heldPackages: [],
  sampleAppFiles: ["placeholder"],
};

function planService(command: string, port?: number): AppService {
  const override = command === OWN_COMMAND ? "" : ` /bin/sh -c ${quoteSystemdArgument(command)}`;
  // The image's own process 1 gets the stop signal, and passes it on; see image_processes.py.
  const killMode = command === OWN_COMMAND ? "KillMode=mixed\n" : "";
  return {
    unit: `Wants=${PORTS_UNIT}\nAfter=${PORTS_UNIT}\n`,
    type: "simple",
    start: () => `Environment=PORT=${port} HA_SET_WEB_CONCURRENCY=1
WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
ExecStart=${SERVER_SCRIPTS_DIR}/run-in-image.py serve${override}
${killMode}TimeoutStopSec=35
RestartForceExitStatus=0
`,
  };
}

/** Lists the folders that the server needs outside the image, except those inside another one. */
function listImageFolders({ assets = [], shared = [], writable = [], ...group }: RuntimeSettings): string[] {
  const all = [...Object.values(group.static ?? {}), ...assets, ...shared, ...writable].map(normalizeReleasePath);
  return sortUnique(all.filter((folder) => !all.some((parent) => folder.startsWith(`${parent}/`))));
}

function renderHelperFiles(group: RuntimeSettings): ConfigFile[] {
  const { registry, port } = group;
  const folders = listImageFolders(group);
  const portsUnit = `[Unit]
Description=Lets the application's image listen on low ports
After=nftables.service systemd-sysctl.service

[Service]
Type=oneshot
RemainAfterExit=yes
RuntimeDirectory=app-ports
ExecStart=${SERVER_SCRIPTS_DIR}/container-ports.sh open ${port}
ExecStop=${SERVER_SCRIPTS_DIR}/container-ports.sh close

[Install]
WantedBy=multi-user.target
`;
  // A push keeps an obsolete secret file only while an installed file contains its path.
  const login = registry && `HOST=${registry.host}\nUSER=${registry.user}\nPASSWORD_FILE=${REGISTRY_PASSWORD_FILE}\n`;
  return [
    file(`/etc/systemd/system/${PORTS_UNIT}`, portsUnit),
    ...(folders.length > 0 ? [file("/etc/ha-cluster/image-folders", `${folders.join("\n")}\n`)] : []),
    ...(login ? [file("/etc/ha-cluster/registry", login)] : []),
  ];
}

export function renderRegistryPasswordFile(password: string): ConfigFile {
  return secretFile(REGISTRY_PASSWORD_FILE, `${password}\n`);
}
