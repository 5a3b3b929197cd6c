# The baseline for benchmarking `pulumi up`: the same files, validations, reloads and checks, in idiomatic Ansible.
# `files` is the folder with each machine's files, `files/HOST/PATH`.
- import_playbook: load-balancers.yml
- import_playbook: databases.yml
- import_playbook: app-servers.yml
