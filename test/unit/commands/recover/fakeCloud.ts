import "../../../../dev/harness/isolateEnvironment.ts";
import { createServer, type Server as Http } from "node:http";
import type { AddressInfo } from "node:net";
import type { CloudInventory, ListedNovaServer } from "../../../../commands/recover/inventory.ts";
import { emptyInventory } from "./interruptedRun.ts";

/** The cloud refuses a request that has no response here. */
const LIST_RESPONSES: Record<string, (cloud: CloudInventory) => object | undefined> = {
  "/v2.0/networks": ({ networks }) => ({ networks }),
  "/v2.0/subnets": ({ subnets }) => ({ subnets }),
  "/v2.0/ports": ({ ports }) => ({ ports }),
  "/v2.0/routers": ({ routers }) => routers && { routers },
  "/v2.0/floatingips": ({ floatingIps }) => floatingIps && { floatingips: floatingIps },
  "/v2.0/security-groups": ({ groups }) => ({ security_groups: groups }),
  "/v2.0/security-group-rules": ({ rules }) => ({ security_group_rules: rules }),
  "/servers/detail": ({ servers }) => ({ servers }),
  "/os-server-groups": ({ serverGroups }) => ({ server_groups: serverGroups }),
};

/** Fakes the parts of Keystone, Nova and Neutron that `ha-cluster recover` uses, and records write requests. */
export class FakeCloud {
  inventory = emptyInventory();
  /** "METHOD PATH SERVER_STATUS" for each write request. */
  readonly writeRequests: string[] = [];
  /** Called for each server after it was listed, so that a test can change its status. */
  onServerListed: (server: ListedNovaServer) => void = () => undefined;
  private readonly http: Http;

  private constructor() {
    this.http = createServer((request, response) => {
      const respond = (code: number, body?: object): void => {
        response.writeHead(code, { "X-Subject-Token": "token" });
        response.end(body && JSON.stringify(body));
      };
      const { pathname: path, searchParams } = new URL(request.url!, this.url);
      const id = /^\/servers\/([^/]+)/.exec(path)?.[1];
      const list = LIST_RESPONSES[path]?.(this.inventory);
      const isOwnProject = !path.startsWith("/v2.0/") || searchParams.get("project_id") === "p";
      if (path === "/v3/auth/tokens") respond(201, { token: { project: { id: "p" }, catalog: this.catalog() } });
      else if (request.method === "GET" && list && isOwnProject) {
        respond(200, list);
        if (path === "/servers/detail") this.inventory.servers.forEach(this.onServerListed);
      } else if (request.method === "GET")
        respond(403, { forbidden: { message: "policy does not allow this request" } });
      else {
        const status = this.inventory.servers.find((each) => each.id === id)?.status;
        this.writeRequests.push(`${request.method!} ${path} ${status ?? "gone"}`);
        if (request.method === "DELETE")
          this.inventory.servers = this.inventory.servers.filter((each) => each.id !== id);
        respond(200, {});
      }
    });
  }

  static async start(): Promise<FakeCloud> {
    const cloud = new FakeCloud();
    // Otherwise, on a busy machine, the server may close an idle connection just as the client reuses it.
    cloud.http.keepAliveTimeout = 0;
    await new Promise<void>((resolve) => cloud.http.listen(0, "127.0.0.1", resolve));
    return cloud;
  }

  stop(): void {
    this.http.closeAllConnections();
    this.http.close();
  }

  get environment(): Record<string, string> {
    return { OS_AUTH_URL: this.url, OS_USERNAME: "u", OS_PASSWORD: "x", OS_PROJECT_NAME: "p" };
  }

  private get url(): string {
    return `http://127.0.0.1:${(this.http.address() as AddressInfo).port}`;
  }

  private catalog(): object[] {
    const endpoints = [{ interface: "public", region: "r", url: this.url }];
    return ["compute", "network"].map((type) => ({ type, endpoints }));
  }
}
