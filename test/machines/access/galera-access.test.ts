import { accessCases } from "./cases.ts";

accessCases("galera");
