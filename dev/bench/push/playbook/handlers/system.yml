- name: Load the kernel settings
  ansible.builtin.command: sysctl -q -p /etc/sysctl.d/50-ha-cluster.conf
  listen: kernel settings

- name: Reload sshd
  ansible.builtin.command: systemctl reload ssh
  listen: sshd
