import { accessCases } from "./cases";

accessCases("postgresql");
