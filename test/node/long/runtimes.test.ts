import { RUNTIMES } from "../../../tiers/app/runtimes";
import { tryRuntimes } from "../runtime-cases";

tryRuntimes(Object.keys(RUNTIMES));
