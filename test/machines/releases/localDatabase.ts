import type { Machine } from "../harness/machine.ts";

/** Starts a standalone MariaDB at the internal VIP, on the application server itself. It accepts any password. */
export async function startLocalDatabase(machine: Machine): Promise<void> {
  await machine.output(`set -e; ip address add 198.51.100.200/32 dev lo
    printf '%s\\n' [mysqld] bind-address=198.51.100.200 skip-grant-tables skip-name-resolve \\
      enforce-storage-engine=InnoDB >/etc/mysql/mariadb.conf.d/99-test.cnf
    systemctl start mariadb; mariadb -e 'CREATE DATABASE app'`);
}
