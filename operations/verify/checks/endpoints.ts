import type { X509Certificate } from "node:crypto";
import { certificatesOf } from "../../../core/plan/lint/chain";
import type { Finding } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import { type Answer, hasNoWay } from "../gather/endpoints";
import { certificateFiles } from "./certificates";

/** Every URL answers, and with the certificate that was deployed. */
export function checkAnswers(answers: readonly Answer[], machines: readonly DeployedMachine[]): Finding[] {
  return answers.flatMap((answer) => checkAnswer(answer, machines));
}

function checkAnswer(answer: Answer, machines: readonly DeployedMachine[]): Finding[] {
  const { url, status, error, fingerprint, from } = answer;
  const about = { check: "outside", where: url, what: "answer" } as const;
  const asked = from === undefined ? "" : `, asked from ${from}`;
  if (error !== undefined) {
    const unknown = hasNoWay(answer);
    return [
      {
        ...about,
        severity: unknown ? "unknown" : "drift",
        expected: "an answer",
        found: unknown ? `this machine can't reach the address (${error})` : `${error}${asked}`,
        mend: unknown
          ? "run verify where the address can be reached"
          : "mend the findings of load balancers and cloud first",
      },
    ];
  }
  if (status === undefined || status >= 500) {
    return [
      {
        ...about,
        severity: "drift",
        expected: "below 500",
        found: `${status ?? "nothing"}${asked}`,
        mend: "look at the backends",
      },
    ];
  }
  const certificate = certificateOf(url, machines);
  if (certificate === undefined || certificate.fingerprint256 === fingerprint) return [];
  return [
    {
      ...about,
      what: "certificate",
      severity: "drift",
      expected: `SHA-256 ${certificate.fingerprint256.slice(0, 23)}…`,
      found: fingerprint === undefined ? "none" : `SHA-256 ${fingerprint.slice(0, 23)}…`,
      mend: "mend the findings of the load balancers first",
    },
  ];
}

/** The certificate that haproxy was told to serve there. */
export function certificateOf(url: string, machines: readonly DeployedMachine[]): X509Certificate | undefined {
  if (!url.startsWith("https:")) return undefined;
  const { hostname, port } = new URL(url);
  const bind = `${hostname.replace(/^\[|\]$/g, "")}:${port || "443"}`;
  for (const { files } of machines) {
    const config = files.find(({ path }) => path === "/etc/haproxy/haproxy.cfg")?.text ?? "";
    const line = config.split("\n").find((each) => each.trim().startsWith(`bind ${bind} `));
    const path = / crt (\S+)/.exec(line ?? "")?.[1];
    const file = certificateFiles(machines).find((each) => each.path === path);
    if (file) return certificatesOf(file.text)[0];
  }
  return undefined;
}
