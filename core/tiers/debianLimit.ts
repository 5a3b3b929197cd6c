/** The newest Debian release on which a tier, or one of its settings, works. */
export interface DebianLimit {
  newest: number;
  /** What fails on later releases, as a clause of an error message. */
  reason: string;
}
