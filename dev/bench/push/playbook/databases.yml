# Files are copied to all nodes in parallel. Handlers that interrupt the database run on one node at a time.
- name: Databases
  hosts: databases
  tasks:
    - name: Password of the application's account
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/secrets/database"
        dest: /etc/ha-cluster/secrets/database
        mode: "0600"
      no_log: true
      notify: account

    - ansible.builtin.import_tasks: tasks/network.yml

    - ansible.builtin.import_tasks: tasks/system.yml

    - ansible.builtin.import_tasks: tasks/client.yml

    - name: MariaDB and Galera
      ansible.builtin.copy:
        src: "{{ tree }}/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf"
        dest: /etc/mysql/mariadb.conf.d/60-ha-cluster.cnf
        mode: "0644"
        validate: mariadbd --defaults-file=%s --user=mysql --help --verbose
      notify: [mariadb, account]

    - name: Settings that need no restart
      ansible.builtin.copy:
        src: "{{ tree }}/etc/mysql/mariadb.conf.d/{{ item }}"
        dest: /etc/mysql/mariadb.conf.d/{{ item }}
        mode: "0644"
        validate: mariadbd --defaults-file=%s --user=mysql --help --verbose
      loop: [61-ha-cluster-at-once.cnf, 62-ha-cluster-as-before.cnf]

    - name: Settings for the Galera scripts
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/galera"
        dest: /etc/ha-cluster/galera
        mode: "0644"
      notify: account

    - ansible.builtin.import_tasks: tasks/units.yml

  handlers:
    - ansible.builtin.import_tasks: handlers/network.yml

    - ansible.builtin.import_tasks: handlers/system.yml

    - name: Restart MariaDB
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/restart-mariadb.sh') }}"
      throttle: 1
      listen: mariadb

    - name: Restart the status service
      ansible.builtin.systemd_service:
        name: galera-status.socket
        state: restarted
      listen: units

    - name: Create the application's account
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/make-account.sh') }}"
      no_log: true
      listen: account

    - name: Check that the node is synced
      ansible.builtin.uri:
        url: "http://{{ address }}:9200/"
      register: status
      until: status.status == 200
      retries: 100
      delay: 0.2
      listen: [addresses, firewall, mariadb, units]
