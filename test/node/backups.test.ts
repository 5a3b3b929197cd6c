import { after, before } from "node:test";
import { everyday } from "./backups/everyday";
import { World } from "./backups/world";
import { Site } from "./harness/site";

let site: Site;
let world: World;

before(async () => {
  site = Site.open();
  world = new World(site, "galera");
  await world.build();
});
after(() => site.close());

everyday(() => world);
