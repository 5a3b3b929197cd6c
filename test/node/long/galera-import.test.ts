import { importCases } from "../imports/cases";

importCases("galera");
