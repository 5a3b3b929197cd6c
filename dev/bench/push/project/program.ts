import "./transform.ts";
import program from "../../../../index.ts";

export = program;
