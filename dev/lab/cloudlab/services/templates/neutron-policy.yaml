# What a provider has to allow whose customers share a network: by itself Neutron lets only the network's owner choose addresses there,
# and have a port send from others.
"addresses_of_choice": "rule:admin_only or role:service or (role:member and rule:network_owner) or rule:shared"
"create_port:fixed_ips:ip_address": "rule:addresses_of_choice"
"update_port:fixed_ips": "rule:addresses_of_choice"
"update_port:fixed_ips:ip_address": "rule:addresses_of_choice"
"create_port:allowed_address_pairs": "rule:addresses_of_choice"
"create_port:allowed_address_pairs:ip_address": "rule:addresses_of_choice"
"update_port:allowed_address_pairs": "rule:addresses_of_choice"
"update_port:allowed_address_pairs:ip_address": "rule:addresses_of_choice"
