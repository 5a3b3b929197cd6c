import { accessCases } from "./cases.ts";

accessCases("postgresql");
