# Files are copied to all servers in parallel. Handlers that interrupt the application run on one server at a time.
- name: Application servers
  hosts: app_servers
  tasks:
    - name: Password of the database
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/secrets/app.env"
        dest: /etc/ha-cluster/secrets/app.env
        mode: "0600"
      no_log: true
      notify: restart

    - ansible.builtin.import_tasks: tasks/network.yml

    - ansible.builtin.import_tasks: tasks/system.yml

    - ansible.builtin.import_tasks: tasks/client.yml

    - ansible.builtin.import_tasks: tasks/units.yml

    - name: Environment
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/app.env"
        dest: /etc/ha-cluster/app.env
        mode: "0644"
      notify: restart

    - name: Gunicorn configuration
      ansible.builtin.copy:
        src: "{{ tree }}/etc/gunicorn.conf.py"
        dest: /etc/gunicorn.conf.py
        mode: "0644"
      notify: restart

    - name: Proxy configuration
      ansible.builtin.copy:
        src: "{{ tree }}/etc/app/{{ item }}"
        dest: "/etc/app/{{ item }}"
        mode: "0644"
      loop: [haproxy.cfg, nginx.conf, database-share]
      notify: restart

    - name: Health checks and peer addresses
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/{{ item }}"
        dest: "/etc/ha-cluster/{{ item }}"
        mode: "0644"
      loop: "{{ tables }}"

    - name: Application
      ansible.builtin.copy:
        src: "{{ tree }}/srv/app/releases/sample/wsgi.py"
        dest: /srv/app/releases/sample/wsgi.py
        mode: "0644"
        validate: /usr/bin/python3 -c 'import sys; compile(open(sys.argv[1]).read(), sys.argv[1], "exec")' %s
      notify: release

  handlers:
    - ansible.builtin.import_tasks: handlers/network.yml

    - ansible.builtin.import_tasks: handlers/system.yml

    - name: Check that the new release loads
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/release-loads.sh') }}"
      listen: [units, restart, release]

    - name: Restart the application
      ansible.builtin.shell: "systemctl restart app\n{{ lookup('ansible.builtin.file', 'scripts/app-serves.sh') }}"
      throttle: 1
      register: restarted
      listen: [units, restart]

    - name: Reload the application
      ansible.builtin.shell: "systemctl reload app\n{{ lookup('ansible.builtin.file', 'scripts/app-serves.sh') }}"
      throttle: 1
      when: restarted is not changed
      listen: release

    - name: Check that the application serves
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/app-serves.sh') }}"
      when: restarted is not changed
      listen: [addresses, firewall]
