---
- name: Move the primary to another node
  when: rolling_stops_postgresql and rolling__is_primary and groups['db'] | length > 1
  block:
    - name: Switch over to a standby
      ansible.builtin.command: failoverctl switchover --yes
      changed_when: true

    - name: Wait until this node has rejoined as a standby
      ansible.builtin.include_tasks: wait.yml

    - name: Fail if the primary has moved back to this node
      ansible.builtin.command: failoverctl status --json
      register: rolling__after
      changed_when: false
      failed_when: rolling__after.rc != 0 or (rolling__after.stdout | from_json).holder == inventory_hostname

- name: Run the step
  ansible.builtin.include_role:
    name: "{{ rolling_role }}"
    tasks_from: "{{ rolling_tasks }}"

- name: Wait until the node has rejoined
  ansible.builtin.include_tasks: wait.yml
