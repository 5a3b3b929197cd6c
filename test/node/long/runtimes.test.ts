import { RUNTIMES } from "../../../core/tiers/app/runtimes";
import { tryRuntimes } from "../runtime-cases";

tryRuntimes(Object.keys(RUNTIMES));
