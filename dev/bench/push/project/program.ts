export { default } from "../../../../index.ts";
import "./transform.ts";
