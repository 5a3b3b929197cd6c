- name: systemd units and drop-ins
  ansible.builtin.copy:
    src: "{{ tree }}/etc/systemd/system/{{ item }}"
    dest: "/etc/systemd/system/{{ item }}"
    mode: "0644"
  loop: "{{ unit_files }}"
  notify: units
