---
- name: Install the certificates
  ansible.builtin.import_tasks: certificates.yml

- name: Write the units for PostgreSQL and the data volume, and the LDAP timeouts
  file_set:
    entries:
      - path: "/etc/systemd/system/{{ postgresql__mount_unit }}"
        content: "{{ lookup('ansible.builtin.template', 'data.mount.j2') }}"
      - path: /etc/systemd/system/primacy-postgresql.service
        content: "{{ lookup('ansible.builtin.template', 'primacy-postgresql.service.j2') }}"
      # Each backend reads it at login, so it needs no restart, unlike the unit's environment.
      - path: ~postgres/ldaprc
        content: "{{ lookup('ansible.builtin.file', 'ldaprc') }}\n"
  register: postgresql__units
