# An image under the wrong key or runtime, an invalid reference, and incomplete registry logins.
# expect: appServers.app.image | is a container image
# expect: appServers.blog.release | is a container image
# expect: appServers.docs.release | "ghcr.io/Acme/docs" is not an image
# expect: appServers.docs.build | has no effect on an image
# expect: appServers.shop.registry.host | differs from ghcr.io
# expect: appServers.shop.registry | has no password
config:
  ha-cluster:appServers:
    app: { image: "ghcr.io/acme/shop:1.2" }
    blog: { release: "ghcr.io/acme/blog:1.2" }
    docs: { runtime: container, release: ghcr.io/Acme/docs, build: make }
    shop: { runtime: container, release: "ghcr.io/acme/shop:1.2", registry: { host: quay.io, user: acme } }
