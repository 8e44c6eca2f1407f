---
# Acts only before the cluster exists: adopts the data on postgresql_adopt_host, and refuses existing data on any other host.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Look for existing PostgreSQL data and servers
  primacy.primacy.host_program:
    name: inspect_server
    arguments:
      path: "{{ adopt__path }}"
      version: "{{ postgresql_version | int }}"
      bin_dir: "{{ adopt__bin_dir }}"
      settings_of_ours: "{{ adopt__settings_of_ours }}"
      extension_packages: "{{ adopt__extension_packages }}"
      locales: "{{ postgresql_databases | primacy.primacy.databases_locales }}"
      writable_paths: "{{ [postgresql_data_mount] + postgresql_writable_paths | default([]) }}"
      begun: "{{ adopt__begun != '' }}"
      stop: "{{ postgresql_adopt_stop | bool }}"
  register: adopt__inspected
  check_mode: false
  when: not adopt__is_recorded

- name: Refuse the host of an unfinished restore
  ansible.builtin.assert:
    that: not adopt__found.has_unfinished_restore
    quiet: true
    fail_msg: >-
      RestoreUnfinished: the restore or the masking of {{ adopt__path }} on {{ inventory_hostname }} has not finished, so PostgreSQL must
      not start there. HINT: run
      {{ '`primacy -i SOURCE_INVENTORY clone ' ~ primacy_cluster ~ '`' if primacy_copy_of
      else '`primacy restore --into INVENTORY`' }} again.
  when: not adopt__is_recorded and (primacy_copy_of is truthy or adopt__found.data is not none)

- name: Refuse data that was not named for adoption
  ansible.builtin.include_tasks: refuse.yml
  when: not adopt__is_recorded and not adopt__here

- name: Adopt the data of this host
  ansible.builtin.include_tasks: adopt.yml
  when: not adopt__is_recorded and adopt__here and not adopt__found.agent

- name: Remove the helper units of remove.yml, which the agent replaces
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'end_leftovers.sh') }}"]
  register: adopt__left
  changed_when: adopt__left.stdout != ''
  when: not adopt__is_recorded and not ansible_check_mode
