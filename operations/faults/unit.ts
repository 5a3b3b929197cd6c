/** The shell scripts that inject and revert a fault. Both run as root. */
export interface Scripts {
  begin: string;
  /** Always runs, even if `begin` failed halfway, so it must tolerate missing state. */
  end: string;
}

/** On tmpfs, so that no fault survives a reboot. */
export const HOME = "/run/ha-cluster-fault";
const UNIT = "ha-cluster-fault.service";

/**
 * Returns shell code that installs a systemd unit for the fault. The unit reverts the fault after `seconds` or when
 * stopped, even if the server has become unreachable. Use {@link startScript} to start it.
 */
export function prepareScript({ begin, end }: Scripts, seconds: number): string {
  const graceSeconds = 15;
  return `set -eu
systemctl stop ${UNIT} 2>/dev/null || :
rm -rf ${HOME}
mkdir -m 0700 ${HOME}
${file(
  `${HOME}/run`,
  `wait=$(date +%s.%N | awk -v at="$(cat ${HOME}/at)" '{ wait = at - $1; if (wait > ${graceSeconds}) exit 1; print (wait > 0 ? wait : 0) }')
sleep "$wait"
date +%s%3N >${HOME}/began.new
${begin}
mv ${HOME}/began.new ${HOME}/began
sleep ${seconds}`,
)}
${file(
  `${HOME}/end`,
  `${end}
date +%s%3N >${HOME}/ended`,
)}
${file(
  `/run/systemd/system/${UNIT}`,
  `[Unit]
Description=A fault made on purpose, to see the cluster survive it; ends by itself

[Service]
ExecStart=/bin/sh -eu ${HOME}/run
ExecStopPost=/bin/sh ${HOME}/end
RuntimeMaxSec=${seconds + graceSeconds}`,
)}
systemctl daemon-reload`;
}

/** Returns shell code that starts the prepared fault at time `at`, in seconds since the epoch on the server's clock. */
export function startScript(at: number): string {
  return `echo ${at.toFixed(3)} >${HOME}/at && systemctl start --no-block ${UNIT}`;
}

/** Returns shell code that reverts the fault, waits for that, and prints its start and end times in milliseconds. */
export function stopScript(): string {
  return `systemctl stop ${UNIT} 2>/dev/null || :
cat ${HOME}/began ${HOME}/ended 2>/dev/null || echo never
if [ -e /run/systemd/system/${UNIT} ]; then
    rm -f /run/systemd/system/${UNIT}
    systemctl daemon-reload
    systemctl reset-failed ${UNIT} 2>/dev/null || :
fi`;
}

/** Returns shell code that signals every process of the given systemd units, regardless of their KillMode. */
export function kill(signal: string, units: string): string {
  return `systemctl kill --kill-who=all --signal=SIG${signal} ${units}`;
}

function file(path: string, text: string): string {
  return `cat >${path} <<'END_OF_FILE'
${text}
END_OF_FILE`;
}
