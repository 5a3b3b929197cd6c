import { docs, listOf, mapOf, portSchema, secret, section, text } from "../../base/fields.ts";

export const ownConfigSchema = section(
  "a map with the folder of your own configuration files",
  "{ folder: load-balancers }",
  {
    folder: text("the folder with your HAProxy and keepalived files", "load-balancers").register(docs, {
      description:
        "The folder with [your own configuration](existing-hosts.md#keep-your-own-configuration), relative to the stack file",
      default: "none: ha-cluster generates both files",
      limits: "only with existing hosts",
      effect: "reload: Adding or removing it is refused",
    }),
    secrets: mapOf(secret("a password or key (a secret)"), "a map of secrets by name", "{ stats: { secure: … } }", {
      hidden: true,
    })
      .default({})
      .register(docs, {
        description: "The text that replaces `<secret:NAME>` in your files, without quoting or escaping; **secret**",
        limits: "names have letters, digits, hyphens and underscores",
        effect: "reload",
      }),
    ipv6Ports: listOf(portSchema(443), "ports", "[80, 443]").optional().register(docs, {
      description: "A list of the ports that HAProxy opens on the IPv6 VIPs. Give the first port of a port range",
      default: "every port of the IPv4 VIP; required to add IPv6 if there are others than 80 and 443",
      effect: "reload",
    }),
  },
  { hidden: true },
).optional();
