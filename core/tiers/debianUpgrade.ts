/** A supported move of a tier's servers between two Debian releases, by recreating them one at a time. */
export interface DebianUpgrade {
  from: string;
  to: string;
  /** The page of the docs that describes it. */
  guide: string;
  /** What the preview says about the way back. */
  warning: string;
  /**
   * Set if the new version cannot replicate from the old one, so that `ha-cluster upgrade-database` has to copy the
   * data. The engine then needs the backup hook `upgrade`.
   */
  needsCopy?: true;
}
