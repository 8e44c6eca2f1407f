---
# Installs what the inventory asks for, and removes the rest:
#   /etc/primacy/postgres.keytab      the keys of postgresql_kerberos_principal, the same on every node
#   /etc/primacy/ldap-ca.crt          postgresql_ldap_ca_file
#   primacy-ldap-sync.timer           postgresql_ldap_sync, with its service, program, settings and password
- name: Set up Kerberos and LDAP
  vars:
    postgresql__sync: >-
      {{ postgresql_ldap_sync | primacy.primacy.ldap_sync_settings(postgresql_roles, postgresql_active_directory | bool)
      if postgresql_ldap_sync else {} }}
    postgresql__sync_password: "{{ postgresql__sync.bind_password_file | default('') }}"
    postgresql__sync_state: "{{ 'file' if postgresql_ldap_sync else 'absent' }}"
  block:
    - name: Check the keytab, the directory's CA and the bind password
      ansible.builtin.assert:
        that: postgresql__problems | length == 0
        quiet: true
        fail_msg: "{{ postgresql__problems | join(' ') }}"
      when: (postgresql_kerberos_principal or postgresql_ldap_ca_file or postgresql__sync_password) is truthy
      vars:
        postgresql__problems: >-
          {{ primacy_secrets_dir
          | primacy.primacy.directory_file_problems(postgresql_kerberos_principal, postgresql_ldap_ca_file, postgresql__sync_password) }}

    - name: Install the LDAP client library
      ansible.builtin.apt:
        name: python3-ldap
        install_recommends: false
        cache_valid_time: 86400
      when: postgresql_ldap_sync is truthy and 'python3-ldap' not in primacy__found_packages

    - name: Install the program of the LDAP sync
      primacy.primacy.file_set:
        entries: "{{ 'ldap_sync' | primacy.primacy.host_program_files('/usr/local/lib/primacy-ldap-sync.py') }}"
      when: postgresql_ldap_sync is truthy

    - name: Write or remove the directory's CA and the LDAP sync
      primacy.primacy.file_set:
        entries:
          - {path: /etc/primacy, state: directory}
          - path: /etc/primacy/postgres.keytab
            state: "{{ 'file' if postgresql_kerberos_principal else 'absent' }}"
            content: "" # the next task writes it, because it is binary
            keep: true
          - path: /etc/primacy/ldap-ca.crt
            state: "{{ 'file' if postgresql_ldap_ca_file else 'absent' }}"
            content: >
              {{ lookup('ansible.builtin.file', [primacy_secrets_dir, postgresql_ldap_ca_file] | path_join)
              if postgresql_ldap_ca_file else '' }}
          - path: /etc/primacy/ldap-sync.password
            state: "{{ 'file' if postgresql__sync_password else 'absent' }}"
            content: >-
              {{ lookup('ansible.builtin.file', [primacy_secrets_dir, postgresql__sync_password] | path_join, rstrip=false)
              if postgresql__sync_password else '' }}
            group: postgres
            mode: "0640"
          - path: /etc/primacy/ldap-sync.json
            state: "{{ postgresql__sync_state }}"
            content: "{{ postgresql__sync | combine(postgresql__sync_paths) | to_nice_json }}\n"
          - path: /etc/systemd/system/primacy-ldap-sync.service
            state: "{{ postgresql__sync_state }}"
            content: "{{ lookup('ansible.builtin.file', 'primacy-ldap-sync.service') }}\n"
          - path: /etc/systemd/system/primacy-ldap-sync.timer
            state: "{{ postgresql__sync_state }}"
            content: "{{ lookup('primacy.primacy.template', 'primacy-ldap-sync.timer.j2') }}"
      no_log: true
      register: postgresql__directory
      vars:
        postgresql__sync_paths:
          socket: /run/postgresql
          port: "{{ postgresql_port | int }}"
          ca_file: "{{ '/etc/primacy/ldap-ca.crt' if postgresql_ldap_ca_file else '/etc/ssl/certs/ca-certificates.crt' }}"
          password_file: /etc/primacy/ldap-sync.password
          problem_file: /run/primacy-ldap-sync/problem

# PostgreSQL reads it at each login.
- name: Install the keytab
  ansible.builtin.copy:
    src: "{{ primacy_secrets_dir }}/postgres.keytab"
    dest: /etc/primacy/postgres.keytab
    owner: root
    group: postgres
    mode: "0640"
    validate: sync %s # or a power loss could leave it empty
  diff: false
  when: postgresql_kerberos_principal is truthy

- name: Start the timer of the LDAP sync
  primacy.primacy.file_set:
    entries: []
    units: [{name: primacy-ldap-sync.timer}]
    changed_before: "{{ postgresql__directory is changed }}"
  when: postgresql_ldap_sync is truthy and not (ansible_check_mode and postgresql__directory is changed)

- name: Stop the LDAP sync # noqa: command-instead-of-module
  ansible.builtin.shell: |
    systemctl stop 'primacy-ldap-sync.*' && systemctl daemon-reload && systemctl reset-failed 'primacy-ldap-sync.*' &&
    rm -f /etc/systemd/system/timers.target.wants/primacy-ldap-sync.timer /run/primacy-ldap-sync/problem &&
    rm -rf /usr/local/lib/primacy-ldap-sync.py /usr/local/lib/primacy-ldap-sync.d
  changed_when: true
  when: postgresql_ldap_sync is falsy and postgresql__directory.changed_paths | select('search', 'ldap-sync') | list | length > 0
