# Takes over three Ubuntu 16.04 load balancers with hand-written keepalived and HAProxy files, and adds IPv6.
#
# To use this example:
#   1. In a new project folder, run: ha-cluster init --stack NAME --from PATH/Pulumi.existing.yaml
#   2. Enter the hosts' addresses, host keys and release, and the VRRP settings from their keepalived.conf.
#      Leave out the values marked (rollout) until the hosts have been taken over.
#   3. Set the secrets that are shown as `secure: "v1:…"` below. `init` generates the root secret, and prints the commands
#      for the others.
#   4. Follow docs/existing-hosts.md, "Take over existing load balancers".
#
# docs/configuration.md describes every key.
config:
  ha-cluster:customer: acme
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }

  ha-cluster:machines:
    source: existing
    privateKey: { secure: "v1:…" }
    # The takeover replaces haproxy.cfg and keepalived.conf. `ha-cluster preflight` lists the rules that would be lost, and prints
    # the value that accepts the loss. Until that value is set here, `pulumi up` changes nothing.
    # acceptLostRules: [rules-3fa9c1d2e4b5]
    loadBalancers:
      dc1:
        hostname: lb1
        release: ubuntu-16.04
        external: { ipv4: 203.0.113.11, ipv6: "2001:db8:45:67a1::1" } # ipv6: (rollout)
        internal: 198.51.100.11
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
      dc2:
        hostname: lb2
        release: ubuntu-16.04
        external: { ipv4: 203.0.113.12, ipv6: "2001:db8:45:67a2::1" } # ipv6: (rollout)
        internal: 198.51.100.12
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
      dc3: # reachable only through a jump host
        hostname: lb3
        release: ubuntu-16.04
        external: { ipv4: 203.0.113.13, ipv6: "2001:db8:45:67a3::1" } # ipv6: (rollout)
        internal: 198.51.100.13
        address: 198.51.100.13
        user: ops
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
        jump:
          host: 203.0.113.9
          user: ops
          hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"

  ha-cluster:external:
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" } # (rollout)
    vipRanges: [203.0.113.96/28, "2001:db8:45:67bb::/64"] # IPv6: (rollout)
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }
  ha-cluster:interfaces: { external: eth0, internal: eth1 }

  # The existing keepalived.conf lists both VIPs in virtual_ipaddress, so the second VIP needs `advertised: true`.
  ha-cluster:vips:
    www: { ipv4: 203.0.113.100, ipv6: "2001:db8:45:67bb::1", primary: true } # ipv6: (rollout)
    mail: { ipv4: 203.0.113.101, advertised: true }

  # These settings must match the existing keepalived.conf.
  ha-cluster:vrrp:
    advertInterval: 1
    routerIds: { ipv4: 12, ipv6: 14, internal: 13 } # for ipv6, choose any unused ID
    password: { secure: "v1:…" }
    transport: multicast # because the existing files have no unicast_peer

  ha-cluster:services:
    web: { vips: [www], http: 80, https: 443, certificate: www, servers: app, healthCheck: /healthz }
    mail: { vips: [mail], tcp: 25, servers: mail }

  # Backend servers that ha-cluster does not manage. To have ha-cluster run the application, use `hosts` instead of
  # `addresses`, as in Pulumi.hosts.yaml.
  ha-cluster:appServers:
    app: { port: 8080, addresses: [198.51.100.31, 198.51.100.32, 198.51.100.33] }
    mail: { port: 25, addresses: [198.51.100.41, 198.51.100.42] }

  ha-cluster:certificates:
    www:
      # A self-signed example for www.acme.example. Replace it with your certificate, followed by its chain.
      certificate: |
        -----BEGIN CERTIFICATE-----
        MIIBqjCCAVCgAwIBAgIUSnexhSy8oZN3N48s7E6yljx2Al0wCgYIKoZIzj0EAwIw
        GzEZMBcGA1UEAwwQd3d3LmFjbWUuZXhhbXBsZTAgFw0yNjExMjIxOTI1MzRaGA8y
        MTI2MTAyOTE5MjUzNFowGzEZMBcGA1UEAwwQd3d3LmFjbWUuZXhhbXBsZTBZMBMG
        ByqGSM49AgEGCCqGSM49AwEHA0IABO+Dhed/ACOAxf+K1kk1jUtA6njEt+i7IDlm
        BDMbvALhF0iEzWnfQt3Fo7Z86GX/Q670OBrTQyLOYwv5mJn+MFmjcDBuMB0GA1Ud
        DgQWBBS7PUXtI2GyMp+fPsM+T4JuynwWDjAfBgNVHSMEGDAWgBS7PUXtI2GyMp+f
        PsM+T4JuynwWDjAPBgNVHRMBAf8EBTADAQH/MBsGA1UdEQQUMBKCEHd3dy5hY21l
        LmV4YW1wbGUwCgYIKoZIzj0EAwIDSAAwRQIgVgSUXF1YpT+vcZJ4bns+Q2K3MwiE
        kS1sxuFU0Uc0QeQCIQCheQwAzr1MIRuDrErqMyL4K3bwGt9UWmfV929ZXPcpAA==
        -----END CERTIFICATE-----
      privateKey: { secure: "v1:…" }

  # Secrets that are not set above are derived from the root secret.
  ha-cluster:rootSecret: { secure: "v1:…" }
