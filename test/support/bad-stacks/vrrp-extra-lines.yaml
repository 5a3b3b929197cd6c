# Additional keepalived lines that override a generated setting or leave their VRRP instance.
# expect: vrrp.extraLines.ipv4[1] | `nopreempt` conflicts with the VRRP settings
# expect: vrrp.extraLines.ipv4[2] | `group` conflicts with the VRRP settings
# expect: vrrp.extraLines.internal | has unbalanced braces
config:
  ha-cluster:vrrp:
    extraLines: { ipv4: [smtp_alert, nopreempt, "group { EXTERN }"], internal: ["}", "global_defs {"] }
