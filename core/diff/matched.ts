import type { PlannedServer } from "../plan/plan";
import type { DeployedServer } from "./deployed";

/** A server that runs and goes on running, or is to. */
export interface Pair {
  planned: PlannedServer;
  standing: DeployedServer;
}

/** The plan's servers and the state's, matched by id. */
export interface Matched {
  created: PlannedServer[];
  /** Everything was pushed to them once. */
  kept: Pair[];
  /** Made, but what belongs on them was never pushed whole: they serve nobody yet. */
  unfinished: Pair[];
  /** Deleted at the end. */
  leaving: DeployedServer[];
  /** Of those that are kept: the file names another zone than the one that the state has. */
  rezoned: Pair[];
}
