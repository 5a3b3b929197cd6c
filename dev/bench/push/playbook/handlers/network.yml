- name: Validate the units
  ansible.builtin.command: systemd-analyze verify --man=no --recursive-errors=no {{ units | join(' ') }}
  listen: units

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  listen: units

- name: Set the addresses
  ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/set-addresses.sh') }}"
  listen: addresses

- name: Load the firewall
  ansible.builtin.command: nft -f /etc/nftables.conf
  listen: firewall
