---
- name: Ask the live system
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'verify.sh') }}"
      - verify.sh
      - "{{ postgresql_data_mount }}"
      - "{{ postgresql__bin_dir }}"
      - "{{ postgresql_port }}"
  register: postgresql__live
  changed_when: false
  failed_when: false

- name: Verify that the volume is mounted and nothing but the agent starts PostgreSQL
  ansible.builtin.assert:
    that:
      - postgresql__live.rc == 0
      - "'problem:' not in postgresql__live.stdout"
    quiet: true
    fail_msg: >-
      PostgresqlNotAsAsked: on {{ inventory_hostname }} {{ postgresql__live.stdout_lines | default([]) | join('; ') }}
      {{ postgresql__live.stderr | default('') }}. HINT: `journalctl -u primacy-postgresql` there names the file and the line.

- name: Name what waits for a restart
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: {{ postgresql__live.stdout_lines | select('match', 'restart:') | join(', ')
      | replace('restart: ', '') }} will take effect when PostgreSQL is restarted;
      nothing was restarted. HINT: the standbys first, one by one, then switch over; see 'Change a PostgreSQL setting'
      in docs/how-to/maintenance.md.
  when: "'restart:' in postgresql__live.stdout | default('')"

# A standby that is restarted before comes up as the primary runs: no harm, and nothing won.
- name: Name what becomes lower when the primary is restarted
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: {{ postgresql__live.stdout_lines | select('match', 'lower:') | join(', ')
      | replace('lower: ', '') }} will become lower when the primary was restarted in place, and then this node;
      nothing was restarted. HINT: 'Raise or lower max_connections' in docs/how-to/maintenance.md has the commands.
  when: "'lower:' in postgresql__live.stdout | default('')"
