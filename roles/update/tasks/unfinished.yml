---
# Does not require a healthy cluster: this host may be what is wrong with it.
- name: Drain the standby if it is running
  ansible.builtin.include_role:
    name: rolling
    tasks_from: take_out
  vars:
    rolling__may_be_down: true
  when: update__is_node and groups['db'] | length > 1

- name: Update the host
  ansible.builtin.include_tasks: host.yml

- name: Wait until the node has rejoined
  ansible.builtin.include_role:
    name: rolling
    tasks_from: wait
  when: update__is_node
