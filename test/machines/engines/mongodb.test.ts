import { storeFaults } from "../harness/store-faults.ts";
import { setUpVendorStore } from "../harness/vendor-stores.ts";

const { store } = setUpVendorStore("mongodb", { downAfter: 8000 });
storeFaults(store, "MongoDB's writer", () => store().waitForWriter()).testSingleFault("loses its power");
