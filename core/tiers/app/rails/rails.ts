import { file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { RequestCapacity } from "../capacity.ts";
import { CURRENT_RELEASE_SYMLINK, renderExecStartInRelease, type Runtime } from "../runtime.ts";
import { hasBuildStep } from "../options.ts";

const PUMA_CONFIG = "/etc/app/puma.rb";
const ENVIRONMENT_DIRECTIVE =
  "Environment=RAILS_ENV=production RACK_ENV=production RAILS_LOG_TO_STDOUT=1 RAILS_SERVE_STATIC_FILES=1\n";

/**
 * Rails and other Rack applications on Puma. A release with a Gemfile uses the gems listed there; others use Debian's.
 *
 * There is no reload, because the workers of a phased restart keep the previous release's gems.
 */
export const rails: Runtime = {
  capacity: { processes: 2, threads: 12, isAutoSized: true },
  memoryMibPerProcess: 37,
  // Action Cable takes the socket over from puma (rack.hijack).
  hasAsyncWebSockets: true,
  supportedOptions: ["command", "dependencies", "static"],
  environmentDirective: ENVIRONMENT_DIRECTIVE,
  systemdService: {
    type: "simple",
    start: () => `WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
${ENVIRONMENT_DIRECTIVE}ExecStart=/bin/sh -c '[ ! -e Gemfile ] || exec bundle exec puma --config ${PUMA_CONFIG}; exec puma --config ${PUMA_CONFIG}'
KillMode=mixed
`,
  },
  planCustomService: (settings) => {
    if (!hasBuildStep(settings)) return undefined;
    const execStart = renderExecStartInRelease(`${SERVER_SCRIPTS_DIR}/start-puma.sh --config ${PUMA_CONFIG}`);
    return { type: "simple", start: () => `${ENVIRONMENT_DIRECTIVE}${execStart}KillMode=mixed\n` };
  },
  renderConfigFiles: ({ capacity }) => [file(PUMA_CONFIG, renderPumaConfig(capacity))],
  heldPackages: ["^puma$", "^ruby", "^libruby", "^rake$"],
  sampleAppFiles: ["config.ru"],
};

function renderPumaConfig(capacity: RequestCapacity): string {
  const { processes, threads, isAutoSized } = capacity;
  const fittedSettings = `
# size-workers.sh fits the counts to this server.
workers ENV.fetch("HA_PROCESSES")
threads ENV.fetch("HA_THREADS"), ENV.fetch("HA_THREADS")
`;
  return `# A release may bring settings of its own. What is set below is set after them.
instance_eval(File.read("config/puma.rb"), "config/puma.rb") if File.exist?("config/puma.rb")

clear_binds!
bind "tcp://#{ENV.fetch("LISTEN_ADDRESS")}:#{ENV.fetch("LISTEN_PORT")}"
workers ${processes}
threads ${threads}, ${threads}
${isAutoSized ? fittedSettings : ""}`;
}
