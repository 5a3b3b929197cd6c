import { type ConfigFile, file } from "../../base/file.ts";
import type { AppOptions } from "./options.ts";

const MSMTP_CONFIG = "/etc/app/msmtprc";
const SUBMISSION_PORT = 587;
const IMPLICIT_TLS_PORT = 465;

/** The name in the group's `secrets` that holds the password of `smtp.user`. */
export const SMTP_PASSWORD_VARIABLE = "SMTP_PASSWORD";

/** Returns the group's packages and PHP settings with the additions that make `mail()` use msmtp. */
export function planMailSettings({ smtp, packages = [], phpSettings }: AppOptions): AppOptions {
  if (!smtp) return {};
  return {
    packages: [...packages, "ca-certificates", "msmtp"],
    phpSettings: { sendmail_path: `/usr/bin/msmtp --file=${MSMTP_CONFIG} -t -i`, ...phpSettings },
  };
}

export function renderSmtpFiles({ smtp }: AppOptions): ConfigFile[] {
  if (!smtp) return [];
  const { host, port = SUBMISSION_PORT, from, user, tls = true } = smtp;
  const lines = [
    ...["account default", `host ${host}`, `port ${port}`, `from ${from}`, `domain ${from.split("@")[1]!}`],
    // Without a timeout, a hung relay would occupy every PHP process that sends mail.
    ...["timeout 30", "syslog LOG_MAIL"],
    ...(tls ? ["tls on", `tls_starttls ${port === IMPLICIT_TLS_PORT ? "off" : "on"}`] : []),
    ...(user === undefined ? [] : ["auth on", `user "${user}"`, `passwordeval printenv ${SMTP_PASSWORD_VARIABLE}`]),
  ];
  return [file(MSMTP_CONFIG, `${lines.join("\n")}\n`)];
}
