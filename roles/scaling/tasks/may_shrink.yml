---
# Runs on the nodes that stay. Nothing is changed here.
- name: Does every node exist that is to stay?
  ansible.builtin.assert:
    that: groups['shrink_stays'] | length == primacy_node_count | int
    quiet: true
    fail_msg: >-
      NodesMissing: primacy_node_count is {{ primacy_node_count }}, of the nodes that are to stay there are only
      {{ groups['shrink_stays'] | sort | join(', ') }}. Nothing was changed. HINT: run playbooks/site.yml first, it builds the others.
  run_once: true

- name: Require a primary, and that every remaining node is streaming
  ansible.builtin.import_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 45, nodes: "{{ groups.shrink_stays }}"}
  run_once: true

- name: Will somebody be left whom commits can wait for?
  ansible.builtin.assert:
    that: (failover_agent__wait_result.stdout | from_json).mode != 'strict' or primacy_node_count | int > 1
    quiet: true
    fail_msg: >-
      StrictAlone: in mode strict every commit waits for a standby, and one node has none. Nothing was changed.
      HINT: set primacy_mode to async or quorum and run playbooks/site.yml first.
  run_once: true

- name: Will two nodes under Pacemaker have a third vote?
  ansible.builtin.assert:
    that: not primacy_has_pacemaker or primacy_node_count | int != 2 or groups['quorum'] | default([]) | length > 0
    quiet: true
    fail_msg: >-
      QuorumHostMissing: ha_stack is pacemaker and 2 nodes are to stay; the group quorum has no host, expected one in a third zone.
      Nothing was changed. HINT: run playbooks/provision.yml, which makes it, then this again.
  run_once: true

- name: Ask a person for a yes
  ansible.builtin.include_tasks: confirm_shrink.yml
  run_once: true
  when: not ansible_check_mode

- name: Let them leave
  ansible.builtin.add_host:
    name: "{{ item }}"
    groups: [shrink_leaves]
  loop: "{{ primacy_surplus }}"
  changed_when: false
