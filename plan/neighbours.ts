import { MOST_DATACENTERS, type Spec } from "../config/spec";
import { storeOf } from "../tiers/store/stores";
import { internalAddress } from "./addresses";
import type { AppServer, StoreServer } from "./servers";

export interface PlannedAppServer extends AppServer {
  /** Whether it may serve the sample in the first build of its group; later it takes its release from the others, like all. */
  founder: boolean;
  /** Whether it does what a new release needs once (`migrate`), before any server of its group runs that. */
  migrates: boolean;
  /** Internal addresses of the other servers of its group, in the order in which it asks them. */
  neighbours: string[];
  /** Path of the release that it is told to run, below /srv/app; absent where releases are brought by hand. */
  release?: string;
}

/** @param servers in the order of a rollout */
export function planAppServers(servers: readonly AppServer[]): PlannedAppServer[] {
  const groups = new Map<string, AppServer[]>(servers.map(({ group }) => [group, []]));
  for (const node of servers) groups.get(node.group)!.push(node);
  return servers.map((node) => {
    const group = groups.get(node.group)!;
    return {
      ...node,
      founder: group[0] === node,
      migrates: group[0] === node && node.migrate !== undefined,
      neighbours: group.filter((each) => each !== node).map(({ internal }) => internal),
    };
  });
}

export interface PlannedStoreServer extends StoreServer {
  /** Whether it may begin without data in the first build of its store. */
  founder: boolean;
  /** Internal addresses of the other servers of its store. */
  peers: string[];
  /** Those of all datacenters that there can be, its own as well: nobody has to restart for one that comes or goes. */
  places: string[];
}

/** @param servers in the order of a rollout */
export function planStoreServers(spec: Spec, servers: readonly StoreServer[]): PlannedStoreServer[] {
  return servers.map((node) => {
    const alike = servers.filter(({ store }) => store === node.store);
    const { row } = storeOf(node.store);
    return {
      ...node,
      founder: alike[0] === node,
      peers: alike.filter((each) => each !== node).map(({ internal }) => internal),
      places: Array.from({ length: MOST_DATACENTERS }, (_, index) =>
        internalAddress(spec, "store", { slot: index + 1, row }),
      ),
    };
  });
}
