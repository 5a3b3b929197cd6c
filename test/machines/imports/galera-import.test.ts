import { importCases } from "./cases.ts";

importCases("galera");
