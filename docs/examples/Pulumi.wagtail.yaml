# Wagtail, a Django application. README.md in this folder explains how to prepare the release.
config:
  ha-cluster:appServers:
    wagtail:
      runtime: python
      release: ./wagtail
      packages: [build-essential, pkgconf, python3-dev, libmariadb-dev] # to compile mysqlclient
      dependencies: requirements.txt
      build: python manage.py collectstatic --noinput
      migrate: python manage.py migrate --noinput
      wsgi: mysite.wsgi
      static: { /static: static }
      environment: { DJANGO_SETTINGS_MODULE: mysite.settings.production }
      secrets: { SECRET_KEY: { secure: "v1:…" } }
      jobs:
        publish: { schedule: "* * * * *", command: python manage.py publish_scheduled }
  ha-cluster:services:
    wagtail: { http: 80, https: 443, certificate: www, servers: wagtail }
  ha-cluster:database:
    engine: galera
    settings: { wsrep_auto_increment_control: false } # the project's first migrations expect consecutive IDs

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
