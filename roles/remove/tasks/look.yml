---
- name: Inspect the agent and PostgreSQL
  ansible.builtin.script:
    cmd: inspect.sh {{ postgresql_port }} {{ postgresql_data_dir | quote }}
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: remove__inspection
  changed_when: false
  check_mode: false

- name: Read the lease
  primacy.primacy.controller:
    program: retire_lease
    request:
      region: "{{ primacy_region }}"
      table: "{{ primacy_store_table | string }}"
      cluster: "{{ remove__partition | string }}"
  run_once: true
  register: remove__store
  check_mode: false

- name: Check the data directory of every node that is to be converted
  ansible.builtin.import_tasks: check_data_dir.yml
  when: remove__node.agent and (not remove_hosts or inventory_hostname in remove__hosts)

- name: Check the confirmation, and refuse a removal that would leave two writers
  ansible.builtin.include_tasks: refuse.yml
  run_once: true

# After the lease is retired, the lease table still names the primary, even if its server has been shut down since.
- name: Group the hosts by removal step
  ansible.builtin.group_by:
    key: >-
      remove_{{ 'no_more' if not remove__applies else
      'primary' if inventory_hostname == remove__primary else 'standby' }}
  changed_when: false
  vars:
    remove__applies: >-
      {{ inventory_hostname in remove__hosts if remove_hosts else (remove__inspection.stdout | from_json).agent }}
