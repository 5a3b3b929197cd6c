- name: Load balancers, one at a time
  hosts: load_balancers
  serial: 1
  tasks:
    - name: VRRP password
      ansible.builtin.copy:
        src: "{{ tree }}/etc/keepalived/password.conf"
        dest: /etc/keepalived/password.conf
        mode: "0600"
      no_log: true
      notify: [keepalived's includes, keepalived]
      tags: keepalived

    - name: Certificates
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: "/etc/haproxy/certs/{{ item | basename }}"
        mode: "0600"
      loop: "{{ query('ansible.builtin.fileglob', tree + '/etc/haproxy/certs/*.pem') }}"
      no_log: true
      notify: [haproxy's certificates, haproxy]
      tags: haproxy

    - ansible.builtin.import_tasks: tasks/network.yml

    - ansible.builtin.import_tasks: tasks/system.yml

    - name: Tables of VIPs, listeners and probes
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/{{ item }}"
        dest: "/etc/ha-cluster/{{ item }}"
        mode: "0644"
      loop: "{{ tables }}"
      notify: tables

    - name: Relay to load balancers that drain
      ansible.builtin.copy:
        src: "{{ tree }}/etc/ha-cluster/{{ item }}"
        dest: "/etc/ha-cluster/{{ item }}"
        mode: "0644"
      loop: "{{ relay }}"
      notify: relay

    - ansible.builtin.import_tasks: tasks/units.yml

    - name: keepalived.conf
      ansible.builtin.copy:
        src: "{{ tree }}/etc/keepalived/keepalived.conf"
        dest: /etc/keepalived/keepalived.conf
        mode: "0644"
        validate: keepalived -t -f %s
      notify: keepalived
      tags: keepalived

    - name: Lua scripts and lists
      ansible.builtin.copy:
        src: "{{ tree }}/etc/haproxy/{{ item }}"
        dest: "/etc/haproxy/{{ item }}"
        mode: "0644"
      loop: [draining.lua, hold-clients.lua, maintenance.lua, maintenance.acl]

    - name: haproxy.cfg
      ansible.builtin.copy:
        src: "{{ tree }}/etc/haproxy/haproxy.cfg"
        dest: /etc/haproxy/haproxy.cfg
        mode: "0644"
        validate: haproxy -c -dW -f %s
      notify: haproxy
      tags: haproxy

  # Handlers run in this order, each at most once, regardless of which tasks notify them.
  handlers:
    - name: Validate keepalived with its new includes
      ansible.builtin.command: keepalived -t -f /etc/keepalived/keepalived.conf
      listen: keepalived's includes

    - name: Validate haproxy with its new certificates
      ansible.builtin.command: haproxy -c -dW -f /etc/haproxy/haproxy.cfg
      listen: haproxy's certificates

    - name: Hand the VIPs over
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/hand-over.sh') }}"
      listen: [addresses, kernel settings, units, keepalived, haproxy]

    - ansible.builtin.import_tasks: handlers/network.yml

    - ansible.builtin.import_tasks: handlers/system.yml

    - name: Set the relay up
      ansible.builtin.command: /opt/ha-cluster/relay.sh up
      listen: relay

    - name: Reload haproxy
      ansible.builtin.systemd_service:
        name: haproxy
        state: reloaded
      listen: haproxy

    - name: Reload keepalived
      ansible.builtin.systemd_service:
        name: keepalived
        state: reloaded
      listen: keepalived

    - name: Check that the load balancer is healthy
      ansible.builtin.shell: "{{ lookup('ansible.builtin.file', 'scripts/load-balancer-serves.sh') }}"
      listen: [addresses, firewall, kernel settings, tables, relay, units, keepalived, haproxy]

    - name: Rejoin VRRP
      ansible.builtin.file:
        path: /run/ha-cluster/maintenance
        state: absent
      listen: [addresses, kernel settings, units, keepalived, haproxy]
