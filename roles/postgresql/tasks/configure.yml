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
        content: |
          {{ lookup('ansible.builtin.file', 'ldaprc') | replace('NETWORK_TIMEOUT', postgresql__network_timeout) }}
          {% if postgresql_ldap_ca_file %}
          TLS_CACERT /etc/primacy/ldap-ca.crt
          TLS_REQCERT demand
          {% endif %}
  register: postgresql__units
  vars:
    # With this option, Debian 12's libldap spins in a hung ldaps handshake instead of timing out.
    postgresql__network_timeout: >-
      {{ '# ' if ansible_facts.distribution_major_version | default('') == '12'
      and postgresql_hba_entries | to_json | regex_findall('ldaps(?![a-z])') else '' }}NETWORK_TIMEOUT
