/** The cloud-config keys that let a user log in and become root. cloud-init blocks root's key unless told otherwise. */
export function describeCloudInitLogin(user: string, publicKey: string): object {
  if (user === "root") return { disable_root: false, ssh_authorized_keys: [publicKey] };
  const login = { name: user, shell: "/bin/bash", lock_passwd: true, sudo: "ALL=(ALL) NOPASSWD:ALL" };
  return { users: ["default", { ...login, ssh_authorized_keys: [publicKey] }] };
}
