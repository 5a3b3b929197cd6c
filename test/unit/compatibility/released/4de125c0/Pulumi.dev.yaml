# The demo stack: three datacenters in the lab cloud (npm run lab -- up). docs/configuration.md describes every key.
# Do not reuse these secrets. They are public, because the passphrase is "lab".
encryptionsalt: v1:9VLpDYquDnk=:v1:PC4ZJoje+on/SZp8:Ifjpk4zqGQIUTmo/ylvoWQoCl7ivjQ==
config:
  openstack:cloud: lab-dev
  ha-cluster:datacenters:
    dc1: {}
    dc2: {}
    dc3: {}
  ha-cluster:external:
    ipv4: { cidr: 203.0.113.128/26, gateway: 203.0.113.129 }
    ipv6: { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" }
    vipRanges: [ 203.0.113.176/29, "2001:db8:45:67bb::/64" ]
  ha-cluster:internal: { cidr: 198.51.100.0/25, vip: 198.51.100.1 }
  ha-cluster:vips:
    www: { ipv4: 203.0.113.180, ipv6: "2001:db8:45:67bb::1" }
  ha-cluster:services:
    web: { vips: [ www ], http: 80, https: 443, certificate: www, servers: app }
  ha-cluster:image: debian-13
  ha-cluster:appServers:
    app: { runtime: python, perDatacenter: 1 }
  ha-cluster:database: { engine: galera }
  ha-cluster:ssh: { allowedFrom: [ 0.0.0.0/0, "::/0" ] }
  ha-cluster:rootSecret:
    secure: v1:m8z2EZWmpxUspHYb:91DZUPeZ8YVkthl38zXZZkFOTzP8tViM7ISvXd8kZFKSaJDFdvUijNttgCy4EIzfXsm4dQp+mX2YYjJlS4+JOw==
  ha-cluster:certificates:
    www:
      privateKey:
        secure: v1:k0PjLu4nNXp3Jlrp:cqYU1iA6TL0bTu1sbM9LznWnV2CceRTKTmvEgYXNeTdCQZkIsBpSAEN/PhsYLIDHdqhi1tHNGm2siaAj1PTptRa76Ntmrvg9Ir6gBHs5VUGY8lKabEFbEEO+BWO9dq/KJvh4kh1fKqySqto4FrU2d7Q+TVrXPDwd2WDIZS+exJUsP0aPlbALl7oVzjKSbjYP/Zm/me6kBkYDa6ZikptCNuG3YSGeCQbpoKiaA0U1p/aCp3jdO28HdVBeVzBl8fFw4ENiFZnHTYooF2eQwZwis6PNUrPSi7ThG9ocMVM6Z2zAigfuihQpHIkL6yl/X8J61YsYUp0lamv+XdGoccMfig==
      certificate: |-
        -----BEGIN CERTIFICATE-----
        MIIBpTCCAUugAwIBAgIUbpXz21QomL6XraJZ6bqqTsEL0LMwCgYIKoZIzj0EAwIw
        GjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMB4XDTI2MTEyMjE5MjE0MVoXDTQ2
        MTExNzE5MjE0MVowGjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMFkwEwYHKoZI
        zj0CAQYIKoZIzj0DAQcDQgAEVQLI60zLgvc3jq/UaceJiIDYMHz9eKZbgbiqzYZS
        TV7k0KA2OXYy1grDD2NIbUTAm8YSPyad7SiYrACmOHhepqNvMG0wHQYDVR0OBBYE
        FEE93CpiHCORbnZk/7xdn8eMqGkRMB8GA1UdIwQYMBaAFEE93CpiHCORbnZk/7xd
        n8eMqGkRMA8GA1UdEwEB/wQFMAMBAf8wGgYDVR0RBBMwEYIPd3d3LmV4YW1wbGUu
        Y29tMAoGCCqGSM49BAMCA0gAMEUCIQDCaZ0uVrlJH0W5fiOngESH35N9V1hXNu/W
        mRySvnEX3QIgRHBXt7KVzV/8fe/3P+uZjnMxH2j3M33yYRO67vCByik=
        -----END CERTIFICATE-----
