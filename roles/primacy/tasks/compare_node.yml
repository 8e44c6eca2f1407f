---
# Changes nothing. The time limit is for a hung data volume.
- name: Read the settings that the node's data depends on
  primacy.primacy.host_program:
    name: read_node
    timeout_s: 30
    arguments:
      root: /
      encodings: >-
        {{ postgresql_databases | default([], true) | selectattr('encoding', 'defined') | map(attribute='encoding') | map('lower')
        | map('regex_replace', '[^a-z0-9]', '') | list }}
  register: primacy__node
  failed_when: primacy__node.result is not defined and not primacy__may_fail | default(false)
  check_mode: false

# Later parts read only this, so that a new database leaves them current.
- name: Record whether the node has data
  ansible.builtin.set_fact:
    primacy__has_data: "{{ primacy__node.result is not none }}"
  when: primacy__node.result is defined

- name: Check that the inventory matches the node's data
  ansible.builtin.assert:
    that: primacy__problems | length == 0
    quiet: true
    fail_msg: |-
      {% for problem in primacy__problems %}
      {{ problem }}
      {% endfor %}
      {{ 'Nothing was changed.' if primacy__may_fail | default(false) else 'This node was not changed.' }}
  any_errors_fatal: true
  when: primacy__node.result is defined
  vars:
    primacy__problems: >-
      {{ primacy__fixed_here | primacy.primacy.node_changes(inventory_hostname, primacy__node.result,
      hostvars['localhost'].check_may_differ | default([]), primacy_secrets_dir,
      hostvars['localhost'].check_version_may_differ | default(false)) }}

# Earlier releases had no backups by default, and turning them on restarts PostgreSQL.
- name: Check that the default does not turn a running cluster's backups on
  ansible.builtin.assert:
    that: primacy__node.result.backup is truthy or 'primacy_backup' in hostvars[inventory_hostname]
    quiet: true
    fail_msg: >-
      BackupsDiffer: the inventory does not set primacy_backup, whose default is true, but {{ inventory_hostname }} runs without backups.
      It was not changed. HINT: set primacy_backup: false to keep that. Or set it to true and run `primacy backup enable`, which restarts
      PostgreSQL one node at a time.
  any_errors_fatal: true
  when: primacy__node.result | default(none) is truthy and primacy_backup | bool
