---
- name: Wait for a healthy cluster before PostgreSQL stops
  ansible.builtin.include_tasks: wait.yml

# At each node's turn, because the lease may have moved. An agent that does not answer is never taken for a standby's if the step
# stops PostgreSQL.
- name: Look up the primary
  ansible.builtin.command: failoverctl status --json
  register: rolling__status
  changed_when: false
  failed_when: rolling_stops_postgresql and rolling__status.rc != 0

- name: Leave the primary until last
  ansible.builtin.group_by:
    key: "{{ rolling_hosts }}_last"
  changed_when: false
  when: rolling__is_primary and not rolling_last

- name: Process this node
  ansible.builtin.include_tasks: node.yml
  when:
    - rolling_last or not rolling__is_primary
    - not primacy_window_has_closed | default(false)
