import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../clients/process/exec.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { parse } from "yaml";

/** A certificate and its key, in the format of the stack file. */
export interface StackCertificate {
  certificate: string;
  /** The certificate's private key, encrypted with the stack's passphrase. */
  privateKey: { secure: string };
}

/** Creates a key pair and a self-signed PEM certificate for the host name of the dev stack's certificate. */
export async function createSelfSignedCertificate(
  folder: string,
): Promise<{ certificate: string; privateKey: string }> {
  const [key, certificate] = [join(folder, "key.pem"), join(folder, "certificate.pem")];
  const name = "www.example.com";
  const keyArgs = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30"];
  const nameArgs = ["-subj", `/CN=${name}`, "-addext", `subjectAltName=DNS:${name}`];
  await execOrThrow("openssl", ["req", "-x509", ...keyArgs, ...nameArgs, "-keyout", key, "-out", certificate]);
  return { certificate: readFileSync(certificate, "utf8"), privateKey: readFileSync(key, "utf8") };
}

/** Encrypts a secret with a stack's passphrase. The secret stays in that stack's file, so pass a throwaway stack. */
export async function encryptStackSecret(scratch: Stack, secret: string): Promise<{ secure: string }> {
  const { name, configFile } = scratch.options;
  const path = "ha-cluster:certificates.scratch.privateKey";
  const args = ["config", "set", "--secret", "--path", path, "--stack", name, "--config-file", configFile!];
  await scratch.runOrThrow(args, { input: secret });
  const { config } = parse(readFileSync(configFile!, "utf8")) as {
    config: { "ha-cluster:certificates": { scratch: { privateKey: { secure: string } } } };
  };
  return config["ha-cluster:certificates"].scratch.privateKey;
}
