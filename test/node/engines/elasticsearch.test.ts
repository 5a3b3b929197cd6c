import { storeFaults } from "../harness/store-faults";
import { vendored } from "../harness/vendored";

const { store } = vendored("elasticsearch", { downAfter: 15_000 });

storeFaults(store, "the active Elasticsearch node", () => store().writer()).survivesOnce("loses its power");
