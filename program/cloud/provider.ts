import * as pulumi from "@pulumi/pulumi";
import { errorMessage } from "../../core/base/format.ts";

/**
 * The options for every function of the OpenStack provider, so that the checks ask the cloud that the cluster is in.
 * runCluster.ts sets them, which is safe because a program has only one cluster.
 */
export const lookupOptions: Pick<pulumi.InvokeOptions, "parent"> = {};

/** Matches the Pulumi OpenStack provider's error when it cannot reach the cloud or log in. */
const CLOUD_LOGIN_ERROR_PATTERN = /^Error creating OpenStack .*?client: (.+)$/;

/**
 * Extracts the cloud's own message from a provider error, as one line.
 *
 * @throws {pulumi.RunError} if the provider cannot connect or log in, because every other query would fail too
 */
export function providerErrorMessage(error: unknown): string {
  const text = errorMessage(error);
  // The provider prefixes the message with the function's name and the number of errors.
  const [, detail = text] = /^\s*\* ([^]+)$/m.exec(text) ?? [];
  const message = detail.trim().replace(/\s+/g, " ");
  const [, loginError] = CLOUD_LOGIN_ERROR_PATTERN.exec(message) ?? [];
  if (loginError === undefined) return message;
  throw new pulumi.RunError(
    `Cannot connect to the cloud: ${loginError}. Nothing was changed. Check openstack:cloud or OS_CLOUD and clouds.yaml, or OS_AUTH_URL and the related variables. \`openstack token issue\` tests the same login`,
  );
}
