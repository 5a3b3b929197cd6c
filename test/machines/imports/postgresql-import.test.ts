import { importCases } from "./cases.ts";

importCases("postgresql");
