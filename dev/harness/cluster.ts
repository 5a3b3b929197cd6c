import assert from "node:assert/strict";
import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../clients/ssh/balancers/vipHolders.ts";
import { type HttpOptions, requestFromClient, type SampleAppResponse } from "./http.ts";
import { Lab } from "./lab/lab.ts";
import { until } from "../../clients/process/poll.ts";

export type IpFamily = "ipv4" | "ipv6";
export type AddressByFamily = Record<IpFamily, string>;

export interface LabClusterOptions {
  project: string;
  vips: AddressByFamily[];
  internalVip: string;
  /** The addresses of the test client in the OpenStack project's external network. */
  client: AddressByFamily;
  /** The names of the cluster's datacenters. Defaults to `dc1`, `dc2` and `dc3`. */
  datacenters?: readonly string[];
}

/** Inspects a cluster in the lab cloud over HTTP and SSH, independently of Pulumi. */
export class LabCluster {
  readonly lab: Lab;
  readonly loadBalancers: string[];
  readonly databases: string[];
  readonly appServers: string[];
  readonly facts: LabClusterOptions;

  constructor(facts: LabClusterOptions) {
    this.facts = facts;
    this.lab = new Lab(facts.project);
    const { project, datacenters = ["dc1", "dc2", "dc3"] } = facts;
    this.loadBalancers = datacenters.map((name) => `${project}-lb-${name}`);
    this.databases = datacenters.map((name) => `${project}-db-${name}`);
    this.appServers = datacenters.map((name) => `${project}-app-${name}-1`);
  }

  /** The external VIPs of the given IP families and the internal VIP, which must all be on one load balancer. */
  listVipAddresses(families: readonly IpFamily[]): string[] {
    return [...this.facts.vips.flatMap((vip) => families.map((family) => vip[family])), this.facts.internalVip];
  }

  /** The HTTP and HTTPS URLs of every VIP, with the IP family of each. */
  urls(families: readonly IpFamily[]): { url: string; family: IpFamily }[] {
    return this.facts.vips.flatMap((vip) =>
      families.flatMap((family) =>
        ["http", "https"].map((scheme) => ({ url: `${scheme}://${formatUrlHost(vip[family])}/`, family })),
      ),
    );
  }

  /** The HTTP URL of `path` on the first VIP. */
  url(family: IpFamily, path: string): string {
    return `http://${formatUrlHost(this.facts.vips[0]![family])}${path}`;
  }

  /**
   * Sends requests until every application server has responded. Each response must show the real client address and a
   * successful database write and read.
   */
  async assertAllServersRespond(url: string, family: IpFamily, caFile: string): Promise<void> {
    const names = new Set<string>();
    await until(
      `${url} answered by ${this.appServers.join(", ")}`,
      async () => {
        const { status, body } = await requestFromClient(this.lab, url, tlsOptionsForUrl(url, caFile));
        assert.equal(status, 200, body);
        const answer = JSON.parse(body) as SampleAppResponse;
        assert.equal(answer.client.realIp, this.facts.client[family]);
        assert.equal(answer.client.forwardedFor, this.facts.client[family]);
        assert.equal(answer.client.forwardedProto, url.split(":")[0]);
        assert.equal(answer.database.read, answer.database.written);
        names.add(answer.server);
        return names.size;
      },
      (count) => count === this.appServers.length,
      { seconds: 30, intervalMs: 20 },
    );
    assert.deepEqual([...names].sort(), this.appServers);
  }

  /** Writes a database row through one datacenter and reads it through another. Returns both datacenters' names. */
  async writeAndReadAcrossDatacenters(token: string): Promise<{ written: string; read: string }> {
    interface SampleAppRowResponse {
      datacenter: string;
      row: { token: string; writtenBy: { datacenter: string } };
    }
    const url = this.url("ipv4", `/rows/${token}`);
    const { status, body } = await requestFromClient(this.lab, url, { method: "PUT" });
    assert.equal(status, 201, body);
    const written = (JSON.parse(body) as SampleAppRowResponse).datacenter;
    const answer = await until(
      "the row from another datacenter",
      async () => JSON.parse((await requestFromClient(this.lab, url)).body) as SampleAppRowResponse,
      ({ datacenter }) => datacenter !== written,
    );
    assert.equal(answer.row.token, token);
    assert.equal(answer.row.writtenBy.datacenter, written);
    return { written, read: answer.datacenter };
  }

  /**
   * Asserts that HAProxy on every load balancer listens on every VIP of the given families, without ip_nonlocal_bind.
   */
  async assertListeningOnAllVips(families: readonly IpFamily[]): Promise<void> {
    for (const name of this.loadBalancers) {
      const listening = (
        await this.lab.sshOrThrow(name, "ss --no-header --tcp --listening --numeric --processes")
      ).split("\n");
      for (const vip of this.facts.vips) {
        for (const endpoint of families.flatMap((family) =>
          [80, 443].map((port) => `${formatUrlHost(vip[family])}:${port}`),
        )) {
          const line = listening.find((each) => each.includes(` ${endpoint} `));
          assert.match(line ?? `nothing on ${endpoint} of ${name}`, /"haproxy"/);
        }
      }
      const sysctl = "/proc/sys/net/ipv4/ip_nonlocal_bind /proc/sys/net/ipv6/ip_nonlocal_bind";
      assert.equal((await this.lab.sshOrThrow(name, `cat ${sysctl}`)).trim(), "0\n0");
    }
  }

  /** Returns, for each address, the load balancers that currently have it on an interface. */
  async findVipHolders(addresses: readonly string[]): Promise<string[][]> {
    const results = await Promise.all(
      this.loadBalancers.map(async (name) => ({ name, ...(await this.lab.ssh(name, SHOW_ADDRESSES_COMMAND)) })),
    );
    // SSH fails for a powered-off server, which counts as holding no address.
    return addresses.map((address) =>
      results.filter(({ code, stdout }) => code === 0 && holdsVip(stdout.split("\n"), address)).map(({ name }) => name),
    );
  }

  /** Waits until one load balancer holds all of the addresses, and returns its name. */
  async waitForVrrpMaster(addresses: readonly string[], seconds = 30): Promise<string> {
    const holders = await until(
      `${addresses.join(", ")} on one load balancer`,
      () => this.findVipHolders(addresses),
      (each) => each.every((names) => names.length === 1 && names[0] === each[0]![0]),
      { seconds },
    );
    return holders[0]![0]!;
  }

  /** Waits until the load balancer is in the VRRP state BACKUP and its HAProxy responds. */
  async waitForVrrpBackupState(name: string, seconds = 60): Promise<void> {
    await until(
      `${name} to serve as a backup`,
      () =>
        this.lab.ssh(name, "cat /run/ha-cluster/group-VG_1; /opt/ha-cluster/check-haproxy.sh && echo haproxy answers"),
      ({ stdout }) => stdout.includes("BACKUP") && stdout.includes("haproxy answers"),
      { seconds },
    );
  }
}

/** Returns the curl options that verify the certificate of an HTTPS URL whose host is an IP address. */
export function tlsOptionsForUrl(url: string, caFile: string): HttpOptions {
  return url.startsWith("https:") ? { caFile, hostname: "www.example.com" } : {};
}

/** Puts brackets around an IPv6 address, as URLs and ss(8) do. */
function formatUrlHost(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}
