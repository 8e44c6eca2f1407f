---
- name: Read the replication mode, which the inventory need not name
  ansible.builtin.command: failoverctl config --json
  register: update__config
  changed_when: false
  check_mode: false
  when: primacy_node_hosts | length == 2 and not primacy_is_standby and (update__found.due or update__found.lower)

- name: Check that another node can serve during the update
  ansible.builtin.assert:
    that: >-
      update_without_standby | bool or not (update__found.due or update__found.lower)
      or primacy_node_hosts | length > (2 if (update__config.stdout | default('{}') | from_json).mode | default('') == 'strict' else 1)
    quiet: true
    fail_msg: >-
      NoStandby: {{ inventory_hostname ~ ' is the only node, so the database is unavailable' if primacy_node_hosts | length == 1 else
      'in strict mode with two nodes, commits wait' }} while PostgreSQL or a host restarts. Nothing was installed or restarted. HINT: add a
      node (primacy_node_count), or accept the outage with --accept-outage (-e update_without_standby=true).

- name: Check what the switchover loses
  ansible.builtin.include_role:
    name: rolling
    tasks_from: losses
  when: update__found.primary and update__found.due
