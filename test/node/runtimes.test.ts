import { tryRuntimes } from "./runtime-cases";

tryRuntimes(["python"]);
