---
update__excluded: "{{ update_exclude | primacy.primacy.names }}"
update__skipped: "{{ update_skip_hosts | primacy.primacy.names }}"
update__is_node: "{{ inventory_hostname in groups['db'] }}"
update__request:
  check: "{{ ansible_check_mode }}"
  packages: "{{ update_packages }}"
  exclude: "{{ update__excluded }}"
  reboot: "{{ update_reboot | bool }}"
  postgres: >-
    {{ {'bin_dir': postgresql_version | primacy.primacy.bin_dir, 'port': postgresql_port | int}
    if update__is_node else none }}
  alone: "{{ (primacy_node_hosts if update__is_node else groups[primacy_role]) == [inventory_hostname] }}"
  pool_port: "{{ primacy_pool_port | int }}"
  pool_wait_s: "{{ update_pooler_wait_s | int }}"
  accept_collations: "{{ update_accept_collations | bool }}"
  accept_plugins: "{{ update_accept_plugins | bool }}"
  lower: "{{ update__lower | default(false) }}"
  logical_slots: "{{ update__slots_to_check | default([]) }}"
update__result: "{{ update__ran.result }}"
# The logical slots that worked before the update, on the nodes that were due for a minor version.
update__working_slots: >-
  {{ groups['db'] | map('extract', hostvars) | map(attribute='update__own_slots', default=[]) | flatten | unique(attribute='name') }}
