# WordPress with shared uploads. README.md in this folder explains how to prepare the release.
config:
  ha-cluster:appServers:
    wordpress:
      runtime: php
      release: ./wordpress
      packages: [php-gd]
      phpSettings: { upload_max_filesize: 100M, memory_limit: 256M, max_execution_time: 120 }
      shared: [wp-content/uploads]
      jobs:
        cron: { schedule: "*/5 * * * *", command: php wp-cron.php }
  ha-cluster:services:
    wordpress:
      http: 80
      https: 443
      certificate: www
      servers: wordpress
      healthCheck: /wp-login.php
      # Only your own network can reach the installer. Remove both lines once the site has its data.
      maintenance: true
      maintenanceAllow: [203.0.113.224/28]
  ha-cluster:database: { engine: galera }
  ha-cluster:storage: { size: 50, image: debian-12 } # GiB; storage needs Debian 12

  # Replace these values with your own. Pulumi.acme.yaml explains them.
  openstack:cloud: acme
  ha-cluster:image: debian-13
  ha-cluster:datacenters: { dc1: {}, dc2: {}, dc3: {} }
  ha-cluster:external:
    ipv4: { cidr: 203.0.113.0/24, gateway: 203.0.113.1 }
    vipRanges: [203.0.113.96/28]
  ha-cluster:internal: { cidr: 198.51.100.0/24, vip: 198.51.100.1 }
  ha-cluster:nameservers: [203.0.113.53]
  ha-cluster:vips: { www: { ipv4: 203.0.113.100 } }
  ha-cluster:certificates: { www: { acme: { domains: [www.example.com], email: ops@example.com } } }
  ha-cluster:ssh: { allowedFrom: [203.0.113.224/28] }
  ha-cluster:rootSecret: { secure: "v1:…" }
