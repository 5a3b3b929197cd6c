import { file } from "../../../base/file";
import { type Capacity, countProcesses, ONE_PER_CORE, requestsOf } from "../capacity";
import { CURRENT_RELEASE, type Runtime } from "../runtime";

const SETTINGS = "/etc/app/puma.rb";

/**
 * Rails and other Rack applications on Puma. A release with a Gemfile uses the gems listed there; others use Debian's.
 *
 * There is no reload, because the workers of a phased restart keep the previous release's gems.
 */
export const rails: Runtime = {
  capacity: { processes: 2, threads: 12, fitted: true },
  memory: 37,
  // Action Cable takes the socket over from puma (rack.hijack).
  hasAsyncWebSockets: true,
  service: {
    type: "simple",
    start: () => `WorkingDirectory=${CURRENT_RELEASE}
Environment=RAILS_ENV=production RACK_ENV=production RAILS_LOG_TO_STDOUT=1 RAILS_SERVE_STATIC_FILES=1
ExecStart=/bin/sh -c '[ ! -e Gemfile ] || exec bundle exec puma --config ${SETTINGS}; exec puma --config ${SETTINGS}'
KillMode=mixed
`,
  },
  files: (capacity) => [file(SETTINGS, renderPuma(capacity))],
  says: [/^workers (\d+)$/m, /^threads (\d+), /m],
  held: ["^puma$", "^ruby", "^libruby", "^rake$"],
  sample: ["config.ru"],
};

function renderPuma(capacity: Capacity): string {
  const { processes, threads, fitted } = capacity;
  const fittedSettings = `
# A larger machine has more processes for as many requests.
counted = Integer(%x(${countProcesses(capacity, ONE_PER_CORE)}))
workers counted
threads ${requestsOf(capacity)} / counted, ${requestsOf(capacity)} / counted
`;
  return `# A release may bring settings of its own. What is set below is set after them.
instance_eval(File.read("config/puma.rb"), "config/puma.rb") if File.exist?("config/puma.rb")

clear_binds!
bind "tcp://#{ENV.fetch("LISTEN_ADDRESS")}:#{ENV.fetch("LISTEN_PORT")}"
workers ${processes}
threads ${threads}, ${threads}
${fitted ? fittedSettings : ""}`;
}
