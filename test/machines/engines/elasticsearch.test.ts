import { storeFaults } from "../harness/store-faults.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("elasticsearch", { downAfter: 15_000 });

storeFaults(store, "the active Elasticsearch node", () => store().waitForWriter()).testSingleFault("loses its power");
