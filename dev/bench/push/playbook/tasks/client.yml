- name: Settings for MariaDB's command-line clients
  ansible.builtin.copy:
    src: "{{ tree }}/etc/mysql/conf.d/ha-cluster-client.cnf"
    dest: /etc/mysql/conf.d/
    mode: "0644"
