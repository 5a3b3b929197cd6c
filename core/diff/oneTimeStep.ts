/** A remote command that runs when it is due, and then stays declared so that later previews show no change. */
export interface OneTimeStep {
  /** The reason for the run, which is appended to the command as a shell comment. */
  label: string;
  /** Whether the command is to run in this `pulumi up`. If not, Pulumi ignores changes to its inputs. */
  isDue: boolean;
}

/**
 * Pulumi only reruns a command whose text has changed, so a repeated reason gets the suffix ", again".
 *
 * @param reason why the step is due; empty or undefined if it is not
 * @param last the label of its last run
 * @returns undefined if the step is not due and has never run
 */
export function planOneTimeStep(reason: string | undefined, last: string | undefined): OneTimeStep | undefined {
  if (reason) return { label: reason === last ? `${reason}, again` : reason, isDue: true };
  return last === undefined ? undefined : { label: last, isDue: false };
}
