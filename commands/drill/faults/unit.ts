/** The shell scripts that inject and revert a fault. Both run as root. */
export interface FaultScripts {
  injectScript: string;
  /** The script that reverts the fault. Runs even if the injection failed halfway, so must tolerate missing state. */
  revertScript: string;
}

/** The server directory for a fault's scripts and timestamps. It is on tmpfs, so that no fault survives a reboot. */
export const FAULT_DIRECTORY = "/run/ha-cluster-fault";
/** Printed instead of a fault's times if {@link FAULT_DIRECTORY} is gone, as it is after a reboot. */
export const FAULT_ERASED_TOKEN = "erased";
const FAULT_SYSTEMD_UNIT = "ha-cluster-fault.service";

/**
 * Returns shell code that installs a systemd unit for the fault. The unit reverts the fault after `seconds` or when
 * stopped, even if the server has become unreachable. See also {@link renderFaultStartScript}.
 */
export function renderFaultSetupScript(
  { injectScript: begin, revertScript: end }: FaultScripts,
  seconds: number,
): string {
  const graceSeconds = 15;
  return `set -eu
systemctl stop ${FAULT_SYSTEMD_UNIT} 2>/dev/null || :
rm -rf ${FAULT_DIRECTORY}
mkdir -m 0700 ${FAULT_DIRECTORY}
${renderWriteFileCommand(
  `${FAULT_DIRECTORY}/run`,
  `wait=$(date +%s.%N | awk -v at="$(cat ${FAULT_DIRECTORY}/at)" '{ wait = at - $1; if (wait > ${graceSeconds}) exit 1; print (wait > 0 ? wait : 0) }')
sleep "$wait"
date +%s%3N >${FAULT_DIRECTORY}/began.new
${begin}
mv ${FAULT_DIRECTORY}/began.new ${FAULT_DIRECTORY}/began
sleep ${seconds}`,
)}
${renderWriteFileCommand(
  `${FAULT_DIRECTORY}/end`,
  `${end}
date +%s%3N >${FAULT_DIRECTORY}/ended`,
)}
${renderWriteFileCommand(
  `/run/systemd/system/${FAULT_SYSTEMD_UNIT}`,
  `[Unit]
Description=A fault made on purpose, to see the cluster survive it; ends by itself

[Service]
ExecStart=/bin/sh -eu ${FAULT_DIRECTORY}/run
ExecStopPost=/bin/sh ${FAULT_DIRECTORY}/end
RuntimeMaxSec=${seconds + graceSeconds}`,
)}
systemctl daemon-reload`;
}

/** Returns shell code that starts the prepared fault at time `at`, in seconds since the epoch on the server's clock. */
export function renderFaultStartScript(at: number): string {
  return `echo ${at.toFixed(3)} >${FAULT_DIRECTORY}/at && systemctl start --no-block ${FAULT_SYSTEMD_UNIT}`;
}

/** Returns shell code that reverts the fault, waits for that, and prints its start and end times in milliseconds. */
export function renderFaultStopScript(): string {
  return `systemctl stop ${FAULT_SYSTEMD_UNIT} 2>/dev/null || :
cat ${FAULT_DIRECTORY}/began ${FAULT_DIRECTORY}/ended 2>/dev/null || { [ -d ${FAULT_DIRECTORY} ] && echo never; } || echo ${FAULT_ERASED_TOKEN}
if [ -e /run/systemd/system/${FAULT_SYSTEMD_UNIT} ]; then
    rm -f /run/systemd/system/${FAULT_SYSTEMD_UNIT}
    systemctl daemon-reload
    systemctl reset-failed ${FAULT_SYSTEMD_UNIT} 2>/dev/null || :
fi`;
}

/** Returns shell code that signals every process of the given systemd units, regardless of their KillMode. */
export function renderSystemctlKill(signal: string, units: string): string {
  return `systemctl kill --kill-who=all --signal=SIG${signal} ${units}`;
}

function renderWriteFileCommand(path: string, text: string): string {
  return `cat >${path} <<'END_OF_FILE'
${text}
END_OF_FILE`;
}
