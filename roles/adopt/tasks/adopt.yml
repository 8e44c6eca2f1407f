---
- name: Check that the data can be adopted
  ansible.builtin.assert:
    that: adopt__found.problems | length == 0
    quiet: true
    fail_msg: >-
      AdoptionRefused: cannot adopt {{ adopt__path }} (system identifier
      {{ adopt__found.data.system_identifier | default('unknown', true) }}) on {{ inventory_hostname }}:
      {{ adopt__found.problems | map(attribute='what') | join('; ') }}. Nothing was changed.
      HINT: {{ adopt__found.problems | map(attribute='remedy') | join('; ') }}.

- name: Check that no adoption of other data is in progress
  ansible.builtin.assert:
    that: adopt__begun in ['', adopt__found.data.system_identifier]
    quiet: true
    fail_msg: >-
      AnotherAdoptionBegan: {{ primacy_secrets_dir }}/adopting records system identifier {{ adopt__begun }}, but {{ adopt__path }} on
      {{ inventory_hostname }} has {{ adopt__found.data.system_identifier }}. Nothing was changed. HINT: use the host and path of the
      first run. Delete that file only if you want to abandon that adoption.

- name: Check that the server's restrictions of access do not end unasked
  ansible.builtin.assert:
    that: adopt__found.hba_restrictions | length == 0 or 'postgresql_hba_entries' in hostvars[inventory_hostname]
    quiet: true
    fail_msg: >-
      AdoptionRefused: pg_hba.conf on {{ inventory_hostname }} restricts access with: {{ adopt__found.hba_restrictions | join(' | ') }}.
      The cluster would admit every role with its password to every database, from primacy_client_cidrs. The server was not changed.
      HINT: declare the restrictions in postgresql_hba_entries (docs/how-to/databases.md), or set it to [] to end them.
  when: adopt__begun == ''

- name: Report the pg_hba.conf entries that will be replaced
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: Primacy manages pg_hba.conf from now on. The old entries were: {{ adopt__found.hba | join(' | ') }}.
      {{ 'Roles with md5 passwords cannot log in until you set new passwords: ' ~ adopt__found.md5_roles | join(', ') if
      adopt__found.md5_roles else '' }} HINT: declare the entries that you still need in postgresql_hba_entries.
  when: adopt__begun == ''

- name: Take over the data directory
  ansible.builtin.include_tasks: take.yml
  when: not ansible_check_mode
