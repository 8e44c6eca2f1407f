---
# Starts the installation early, while the playbook configures other hosts. packages.yml waits for it, and repeats it and reports the
# error if it failed.
- name: Mask the server that comes with pgbench
  primacy.primacy.file_set:
    entries: "{{ app_host__masks }}"
  when: app_host__packages is not subset(primacy__found_packages)

- name: Install psql, pgbench and psycopg in the background
  ansible.builtin.command:
    argv: "{{ app_host__background + ['apt-get', '--yes', '--no-install-recommends', 'install'] + app_host__packages }}"
    creates: "{{ postgresql_version | primacy.primacy.bin_dir }}/pgbench"
  vars:
    app_host__background: [systemd-run, --quiet, --collect, --no-block, --setenv=DEBIAN_FRONTEND=noninteractive]
  when: app_host__packages is not subset(primacy__found_packages)
