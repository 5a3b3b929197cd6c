import { storeFaults } from "../harness/store-faults";
import { vendored } from "../harness/vendored";

const { store } = vendored("elasticsearch", { downAfter: 15_000 });

storeFaults(store, "the Elasticsearch that has the clients", () => store().writer()).survivesOnce("loses its power");
