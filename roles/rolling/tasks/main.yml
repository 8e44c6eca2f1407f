---
# The primary is looked up at each node's turn, because the lease may have moved since the play began.
- name: Look up the primary
  ansible.builtin.command: failoverctl status --json
  register: rolling__status
  changed_when: false
  failed_when: false

- name: Leave the primary until last
  ansible.builtin.group_by:
    key: "{{ rolling_hosts }}_last"
  changed_when: false
  when: rolling__is_primary and not rolling_last

- name: Process this node
  when: rolling_last or not rolling__is_primary
  vars:
    failover_agent__wait: {timeout_s: 600}
  block:
    - name: Switch over to a standby
      ansible.builtin.command: failoverctl switchover --yes
      changed_when: true
      when: rolling_stops_postgresql and rolling__is_primary and groups['db'] | length > 1

    - name: Wait for a healthy cluster before PostgreSQL stops
      ansible.builtin.include_role: &wait
        name: failover_agent
        tasks_from: wait_healthy
      when: rolling_stops_postgresql

    - name: Run the step
      ansible.builtin.include_role:
        name: "{{ rolling_role }}"
        tasks_from: "{{ rolling_tasks }}"

    - name: Wait until the node has rejoined
      ansible.builtin.include_role: *wait
      when: rolling_stops_postgresql
