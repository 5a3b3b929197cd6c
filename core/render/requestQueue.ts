import type { Frontend, Haproxy } from "../plan/haproxy";
import { type ConfigFile, file } from "../base/file";

/* Clients that come while a backend has no server are kept until it has one. */

/** haproxy reads it when it is reloaded, which a change of this file alone does not bring about: another text wants another name. */
const ACTION = file(
  "/etc/haproxy/wait.lua",
  `-- haproxy looks at a condition anew only when the client says more, or at the end of inspect-delay.
core.register_action("wait_for_server", { "tcp-req" }, function(txn, backend, seconds)
  for _ = 1, tonumber(seconds) * 20 do
    if txn.f:nbsrv(backend) > 0 then return end
    core.msleep(50)
  end
end, 2)
`,
);

export function waitingFiles({ frontends }: Pick<Haproxy, "frontends">): ConfigFile[] {
  return frontends.some(({ waitsFor }) => waitsFor) ? [ACTION] : [];
}

/** Lines of `global`. */
export function waitingGlobal(haproxy: Pick<Haproxy, "frontends">): string {
  return waitingFiles(haproxy)
    .map(({ path }) => `    lua-load ${path}\n`)
    .join("");
}

/** Lines of a frontend. An action may wait within `inspect-delay` alone. */
export function waiting({ backend, seconds }: Frontend["waitsFor"] & {}): string {
  return `    tcp-request inspect-delay ${seconds + 1}s
    tcp-request content lua.wait_for_server ${backend} ${seconds} if { nbsrv(${backend}) eq 0 }
`;
}
