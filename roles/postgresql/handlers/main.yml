---
# Never restarts PostgreSQL. The systemd module's `reloaded` would start a stopped server, which only the agent may do.
- name: Reload PostgreSQL if it is running # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl --quiet is-active primacy-postgresql.service || exit 0; systemctl reload primacy-postgresql.service && echo reloaded
  register: postgresql__reload
  changed_when: "'reloaded' in postgresql__reload.stdout"
