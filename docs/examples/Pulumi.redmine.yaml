# Redmine, a Rails application, as Debian packages it. README.md in this folder explains how to prepare the release,
# and what differs for a download from redmine.org.
config:
  ha-cluster:appServers:
    redmine:
      runtime: rails
      release: ./redmine
      # These packages install Redmine's gems, without configuring a local database.
      packages: [redmine, redmine-mysql, dbconfig-no-thanks]
      # Debian's Gemfile selects the database driver from /usr/share/redmine, not from the release.
      build: >-
        echo 'gem "mysql2"; gem "with_advisory_lock"' >Gemfile.local
        && bundle install --local && bundle exec rake assets:precompile
      migrate: bundle exec rake db:migrate SCHEMA=/dev/null && bundle exec rake redmine:load_default_data REDMINE_LANG=en
      connectionUrls: true
      writable: [instances/default/tmp]
      static: { /: public, /assets: instances/default/public/assets }
      secrets: { SECRET_KEY_BASE: { secure: "v1:…" } }
  ha-cluster:services:
    redmine:
      http: 80
      https: 443
      certificate: www
      servers: redmine
      # Only your own network can reach the site. Remove both lines once you have changed the password of admin.
      maintenance: true
      maintenanceAllow: [203.0.113.224/28]
  ha-cluster:database:
    engine: galera
    settings: { wsrep_auto_increment_control: false } # consecutive issue numbers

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
