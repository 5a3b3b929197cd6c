import * as pulumi from "@pulumi/pulumi";

/** The provider's words when it was asked for nothing yet: it could not reach the cloud, or was not let in. */
const NOT_IN = /^Error creating OpenStack .*?client: (.+)$/;

/**
 * Why the provider has no answer to a question, in one line and in the cloud's own words.
 *
 * @throws {pulumi.RunError} where it can't ask anything, as every other question would end the same way
 */
export function whyOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  // It says before, which function it is of and how many errors there were.
  const [, said = text] = /^\s*\* ([^]+)$/m.exec(text) ?? [];
  const why = said.trim().replace(/\s+/g, " ");
  const [, shut] = NOT_IN.exec(why) ?? [];
  if (shut === undefined) return why;
  throw new pulumi.RunError(
    `the cloud can't be asked, and nothing was changed: ${shut}. Which cloud, and who logs in, say openstack:cloud or OS_CLOUD with clouds.yaml, or else OS_AUTH_URL and its kin; \`openstack token issue\` tries the same`,
  );
}
