# Django with a Celery worker and Celery beat on Redis. The folder django/ is the complete release.
config:
  ha-cluster:appServers:
    django:
      runtime: python
      release: ./django
      dependencies: requirements.txt
      migrate: python manage.py migrate --noinput
      wsgi: mysite.wsgi
      uses: [redis]
      connectionUrls: true
      secrets: { SECRET_KEY: { secure: "v1:…" } }
      workers:
        celery: celery -A mysite worker --concurrency 2 --loglevel INFO
        beat: { command: celery -A mysite beat --schedule /var/tmp/schedule --loglevel INFO, singleton: true }
  ha-cluster:services:
    django: { http: 80, https: 443, certificate: www, servers: django }
  ha-cluster:database: { engine: postgresql }
  ha-cluster:stores: { redis: {} }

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
