- name: Interfaces
  ansible.builtin.copy:
    src: "{{ tree }}/etc/network/interfaces"
    dest: /etc/network/interfaces
    mode: "0644"
    validate: ifquery -i %s --list --all

- name: Addresses
  ansible.builtin.copy:
    src: "{{ tree }}/etc/ha-cluster/addresses"
    dest: /etc/ha-cluster/addresses
    mode: "0644"
  notify: addresses

- name: Firewall
  ansible.builtin.copy:
    src: "{{ tree }}/etc/nftables.conf"
    dest: /etc/nftables.conf
    mode: "0644"
    validate: nft -c -f %s
  notify: firewall
