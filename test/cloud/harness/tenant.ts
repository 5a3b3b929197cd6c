import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { Lab } from "../../../dev/harness/lab/lab.ts";
import { LAB_PASSPHRASE, getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { lab, stackFile } from "./support.ts";

export const TENANT_VIP = { ipv4: "203.0.113.233", ipv6: "2001:db8:46:1ff::1" };

/** The stack file of a second tenant on the test project's external network, as in the docs' example. */
export function tenantStackFile(): StackFile {
  return stackFile()
    .delete("openstack:cloud")
    .set("external.ipv4.loadBalancers", ["203.0.113.210-203.0.113.212"])
    .set("external.ipv6.firstSubnet", "2001:db8:46:100::/64")
    .set("external.vipRanges", ["203.0.113.232/29", "2001:db8:46:1ff::/64"])
    .set("vips", { www: TENANT_VIP })
    .set("services.web.vips", ["www"]);
}

/** A second OpenStack project and user. It shares only the external network with the test project. */
export class Tenant {
  private readonly password = randomBytes(24).toString("hex");
  readonly name: string;

  /** @param name the name of the project, the user and the stack */
  constructor(name: string) {
    this.name = name;
  }

  async create(): Promise<void> {
    const { name } = this;
    await this.remove();
    await lab.runAsAdmin("project", "create", name);
    await lab.runAsAdmin("user", "create", "--project", name, "--password", this.password, name);
    await lab.runAsAdmin("role", "add", "--project", name, "--user", name, "member");
    const { id } = await lab.queryOpenStack<{ id: string }>("network", "show", "external");
    const shared = ["--type", "network", "--action", "access_as_shared", "--target-project", name];
    await lab.runAsAdmin("network", "rbac", "create", ...shared, id);
  }

  /** Deletes the tenant with its resources and state, including leftovers of a killed test run. */
  async remove(): Promise<void> {
    await new Lab("admin").deleteResources(`${this.name}-`);
    await lab.runAsAdmin("user", "delete", this.name).catch(() => undefined);
    await lab.runAsAdmin("project", "delete", this.name).catch(() => undefined);
    rmSync(getLabStackStateFolder(this.name), { recursive: true, force: true });
  }

  /** Opens the tenant's stack, with a stack file that is based on {@link tenantStackFile}. */
  open(file: StackFile, folder: string): Promise<Stack> {
    const { name } = this;
    const state = getLabStackStateFolder(name);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    return Stack.open({
      name,
      configFile: file.write(join(folder, `Pulumi.${name}.yaml`)),
      state,
      passphrase: LAB_PASSPHRASE,
      environment: this.environment,
    });
  }

  /** The tenant's OpenStack credentials. */
  get environment(): Record<string, string> {
    const { name } = this;
    return {
      ...{ OS_USERNAME: name, OS_PASSWORD: this.password, OS_PROJECT_NAME: name },
      OS_AUTH_URL: "http://127.0.0.1:25000/v3",
      OS_USER_DOMAIN_NAME: "Default",
      OS_PROJECT_DOMAIN_NAME: "Default",
      OS_REGION_NAME: "RegionOne",
    };
  }
}
