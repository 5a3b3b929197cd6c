import { importCases } from "../imports/cases";

importCases("postgresql");
