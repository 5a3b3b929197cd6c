import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { StackFile } from "../../harness/stackFile";
import { Lab } from "../../clients/lab/lab";
import { LAB_PASSPHRASE, getLabStackStateFolder } from "../../clients/lab/paths";
import { Stack } from "../../clients/pulumi/stack";
import { lab, stackFile } from "./support";

export const GUEST_VIP = { ipv4: "203.0.113.233", ipv6: "2001:db8:46:1ff::1" };

/** What the provider gives a guest of the test customer's network; the docs' example. */
export function guestFile(): StackFile {
  return stackFile()
    .delete("openstack:cloud")
    .set("external.ipv4.loadBalancers", ["203.0.113.210-203.0.113.212"])
    .set("external.ipv6.firstSubnet", "2001:db8:46:100::/64")
    .set("external.vipRanges", ["203.0.113.232/29", "2001:db8:46:1ff::/64"])
    .set("vips", { www: GUEST_VIP })
    .set("services.web.vips", ["www"]);
}

/** Another customer, in a project of its own on the test customer's external network, who sees nothing else of that one. */
export class Guest {
  private readonly password = randomBytes(24).toString("hex");

  /** @param name of project, user and stack */
  constructor(readonly name: string) {}

  async come(): Promise<void> {
    const { name } = this;
    await this.leave();
    await lab.runAsAdmin("project", "create", name);
    await lab.runAsAdmin("user", "create", "--project", name, "--password", this.password, name);
    await lab.runAsAdmin("role", "add", "--project", name, "--user", name, "member");
    const { id } = await lab.openstack<{ id: string }>("network", "show", "external");
    const shared = ["--type", "network", "--action", "access_as_shared", "--target-project", name];
    await lab.runAsAdmin("network", "rbac", "create", ...shared, id);
  }

  /** With all that a run left that was killed. */
  async leave(): Promise<void> {
    await new Lab("admin").deleteResources(`${this.name}-`);
    await lab.runAsAdmin("user", "delete", this.name).catch(() => undefined);
    await lab.runAsAdmin("project", "delete", this.name).catch(() => undefined);
    rmSync(getLabStackStateFolder(this.name), { recursive: true, force: true });
  }

  /** @param file a changed {@link guestFile} */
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

  /** The OpenStack credentials of this guest. */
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
