---
# The lease changes only once no upgraded node runs, and their data is set aside only once the lease has changed.
- name: Stage the files
  ansible.builtin.import_tasks: stage.yml

- name: End the pair
  ansible.builtin.import_tasks: detach.yml

# The new version may be too broken to answer. end.yml then says so.
- name: Read the current roles
  ansible.builtin.command: "{{ upgrade__node_program }} carry-over read"
  register: upgrade__roles
  changed_when: false
  failed_when: false
  no_log: true
  when:
    - upgrade__node.version != upgrade__version
    - inventory_hostname == upgrade__plan.primary or postgresql_replay_delay_min | default(0) | int == 0

- name: Stop all agents and servers
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: stop}
  changed_when: true
  when: upgrade__node.version != upgrade__version or not upgrade__has_gone_back
  vars:
    upgrade__has_gone_back: "{{ upgrade__plan.primary == upgrade__plan.held }}" # in an interrupted run

- name: Give the roles to the standby that was held back
  ansible.builtin.command:
    cmd: "{{ upgrade__node_program }} carry-over store{{ ' --restore-roles' if upgrade_restore_roles | bool else '' }}"
    stdin: > # never empty, or the program would wait for SSH's terminal
      {{ (ansible_play_hosts | intersect([upgrade__plan.primary]) + ansible_play_hosts) | map('extract', hostvars, 'upgrade__roles')
      | selectattr('rc', 'defined') | rejectattr('rc') | map(attribute='stdout') | first | default('') | b64encode }}
  register: upgrade__stored
  changed_when: true
  failed_when: false
  no_log: true
  when: inventory_hostname == upgrade__plan.held

- name: Check that the standby has the roles
  ansible.builtin.assert:
    that: upgrade__stored.rc == 0
    quiet: true
    fail_msg: "{{ upgrade__error.error }}: {{ upgrade__error.message }} HINT: {{ upgrade__error.remedy }}"
  vars:
    upgrade__error: >-
      {{ {'error': 'UpgradeFailed', 'message': upgrade__stored.stderr, 'remedy': 'Repeat the command.'}
      | combine(upgrade__stored.stdout | default('{}', true) | from_json) }}
  when: inventory_hostname == upgrade__plan.held

- name: Drop the logical slots, whose consumers would skip commits
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: drop_slots}
  register: upgrade__dropped
  changed_when: upgrade__dropped.result | default([]) | length > 0

- name: Hand the lease to the standby that was held back
  ansible.builtin.command: "{{ upgrade__node_program }} go-back"
  changed_when: true
  when: inventory_hostname == upgrade__plan.held

- name: Set the upgraded data aside, and start the nodes with the old version
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: go_back}
  changed_when: true
