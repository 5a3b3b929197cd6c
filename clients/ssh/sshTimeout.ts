/** Reads how many seconds a server may take to answer before it counts as unreachable. */
export function readSshTimeout(defaultSeconds = 5): number {
  const text = process.env["HA_CLUSTER_SSH_TIMEOUT"];
  if (!text) return defaultSeconds;
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  throw new Error(
    `HA_CLUSTER_SSH_TIMEOUT is "${text}". Set it to a whole number of seconds from 1 to 999, or unset it`,
  );
}
