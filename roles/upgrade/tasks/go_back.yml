---
# The lease changes only once no upgraded node runs, and their data is set aside only once the lease has changed.
- name: Stage the files
  ansible.builtin.import_tasks: stage.yml

- name: End the pair
  ansible.builtin.import_tasks: detach.yml

- name: Stop all agents and servers
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: stop}
  changed_when: true
  when: upgrade__node.version != upgrade__version or not upgrade__has_gone_back
  vars:
    upgrade__has_gone_back: "{{ upgrade__plan.primary == upgrade__plan.held }}" # in an interrupted run

- name: Drop the logical slots, whose consumers would skip commits
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: drop_slots}
  register: upgrade__dropped
  changed_when: upgrade__dropped.result | default([]) | length > 0

- name: Hand the lease to the standby that was held back
  ansible.builtin.command: /opt/failover-agent/current/venv/bin/python -m failover_agent.upgrade.go_back
  changed_when: true
  when: inventory_hostname == upgrade__plan.held

- name: Set the upgraded data aside, and start the nodes with the old version
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: go_back}
  changed_when: true
