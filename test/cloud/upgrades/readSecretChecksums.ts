import assert from "node:assert/strict";
import { snapshotServers } from "../harness/deployedResources.ts";
import { lab, STACK_NAME } from "../harness/support.ts";

const SECRET_FILES = "/etc/ha-cluster/secrets/* /etc/keepalived/password.conf /etc/haproxy/certs/*";

/** SSH keys are compared by fingerprint, because the same key can be stored with a different comment. */
const PRINT_CHECKSUMS = `set -e
for file in ${SECRET_FILES}; do [ ! -f "$file" ] || sha256sum "$file"; done
ssh-keyscan -t ed25519 127.0.0.1 2>/dev/null | ssh-keygen -lf - | awk '{ print $2, "host key" }'
ssh-keygen -lf /home/debian/.ssh/authorized_keys | awk '{ print $2, "login key" }' | sort -u`;

/** Returns a line `SERVER CHECKSUM NAME` for each secret file and SSH key on the test cluster's servers. */
export async function readSecretChecksums(): Promise<string[]> {
  const lines: string[] = [];
  for (const name of (await snapshotServers()).keys()) {
    if (!name.startsWith(`${STACK_NAME}-`)) continue;
    const output = (await lab.sshOrThrow(name, PRINT_CHECKSUMS)).trim();
    assert.match(output, / \/etc\/.*host key.*login key/s, `${name} lacks a secret file or an SSH key:\n${output}`);
    lines.push(...output.split("\n").map((line) => `${name} ${line}`));
  }
  return lines.sort();
}
