---
# Never restarts PostgreSQL. The systemd module's `reloaded` would start a stopped server, which only the agent may do.
- name: Reload PostgreSQL if it is running # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl --quiet is-active primacy-postgresql.service || exit 0; systemctl reload primacy-postgresql.service && echo reloaded
  register: postgresql__reload
  changed_when: "'reloaded' in postgresql__reload.stdout"

- name: Remove unused LDAP bind passwords
  ansible.builtin.command:
    cmd: find . -name 'ldapbindpasswd-*' ! -exec sh -c 'grep -qF "@${0#./}" pg_hba.conf; [ $? != 1 ]' {} ; -print -delete
    chdir: "{{ postgresql__config_dir }}"
  register: postgresql__unused
  changed_when: postgresql__unused.stdout != ''
  when: not ansible_check_mode # a new host has no such directory yet
