import type { LastRollout } from "./deployed.ts";

/**
 * Computes the trigger: a comment in the remote command that pushes files to a server. Pulumi reruns a Command when its
 * text changes, so a new trigger repeats the push and its health check even if the files are unchanged. The trigger
 * stays the same while nothing new has happened.
 *
 * @param previous the trigger of the last push
 * @param events what happens to the server before this push, or happened before the last one
 * @param rollout the last run. If it was interrupted, it is unknown which files reached the server.
 */
export function computePushTrigger(
  previous: string | undefined,
  events: readonly string[],
  isDue: boolean,
  { number, isComplete }: Pick<LastRollout, "number" | "isComplete">,
): string | undefined {
  const wanted = isComplete ? events : [...events, rerunReasonAfterInterruption(number)];
  if (!isDue && wanted.every((each) => includesPushEvent(previous, each))) return previous;
  const trigger = wanted.join("; ");
  return trigger === previous ? `${trigger}; again` : trigger;
}

/** Whether the push with this trigger came after the event. */
export function includesPushEvent(trigger: string | undefined, event: string): boolean {
  return trigger?.split("; ").includes(event) === true;
}

/**
 * Returns the text that makes Pulumi repeat a configuration push after an interrupted run. The text is stored in the
 * state and compared later, so it must never change.
 */
export function rerunReasonAfterInterruption(number: number): string {
  return `rollout ${number} was cut`;
}

/** The reason recorded when a server is taken out of service for good. Stored in the state, so it must never change. */
export const REMOVAL_REASON = "leaves";
