import { storeFaults } from "../harness/store-faults";
import { vendored } from "../harness/vendored";

const { store } = vendored("mongodb", { downAfter: 8000 });
storeFaults(store, "MongoDB's writer", () => store().writer()).survivesOnce("loses its power");
