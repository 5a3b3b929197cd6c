import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { storeFaults } from "../harness/store-faults";
import { vendored } from "../harness/vendored";

if (spawnSync("micromamba", ["--version"]).error) {
  test("MongoDB", { skip: "Debian has no mongod, so it is taken from conda-forge: install micromamba" });
} else {
  const { store } = vendored("mongodb", { downAfter: 8000 });
  storeFaults(store, "MongoDB's writer", () => store().writer()).survivesOnce("loses its power");
}
