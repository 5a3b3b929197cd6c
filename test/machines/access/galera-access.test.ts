import { accessCases } from "./cases";

accessCases("galera");
