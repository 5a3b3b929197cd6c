- name: Kernel settings
  ansible.builtin.copy:
    src: "{{ tree }}/etc/sysctl.d/50-ha-cluster.conf"
    dest: /etc/sysctl.d/50-ha-cluster.conf
    mode: "0644"
  notify: kernel settings

- name: Settings for automatic package updates
  ansible.builtin.copy:
    src: "{{ tree }}{{ item }}"
    dest: "{{ item }}"
    mode: "0644"
  loop: [/etc/apt/apt.conf.d/52ha-cluster, /etc/needrestart/conf.d/ha-cluster.conf]

- name: SSH connection limits
  ansible.builtin.copy:
    src: "{{ tree }}/etc/ssh/sshd_config.d/11-ha-cluster-limits.conf"
    dest: /etc/ssh/sshd_config.d/11-ha-cluster-limits.conf
    mode: "0644"
    validate: sshd -t -f %s
  notify: sshd
