import { testRuntimes } from "../runtime-cases.ts";

testRuntimes("long");
