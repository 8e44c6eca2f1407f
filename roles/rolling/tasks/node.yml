---
- name: Hand the primary's work to a standby
  when: rolling_stops_postgresql and rolling__is_primary and primacy_node_hosts | length > 1
  block:
    - name: Switch over
      ansible.builtin.import_tasks: switch_over.yml

    - name: Wait until all nodes follow the new primary
      ansible.builtin.include_tasks: wait.yml

- name: Take the standby out of service
  ansible.builtin.include_tasks: take_out.yml
  when: rolling__drains

- name: Run the step
  ansible.builtin.include_role:
    name: "{{ rolling_role }}"
    tasks_from: "{{ rolling_tasks }}"

- name: Wait until the node has rejoined
  ansible.builtin.include_tasks: wait.yml

- name: Put the standby back into service
  primacy.primacy.host_program:
    name: service
    arguments:
      step: put_back
      node: "{{ inventory_hostname }}"
      sync_size: "{{ rolling__switched.result.sync_size | default(rolling__taken_out.result.sync_size) }}"
  when: rolling__drains
