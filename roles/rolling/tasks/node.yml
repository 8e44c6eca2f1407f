---
- name: Move the primary to another node
  when: rolling_stops_postgresql and rolling__is_primary and primacy_node_hosts | length > 1
  environment:
    PRIMACY_LOSE_UNLOGGED_ROWS: "{{ rolling_lose_unlogged_rows | bool | string }}"
  block:
    # A standby that has just restarted may not take over yet. If none ever may, the switchover says why.
    # For replay, the switchover itself waits, while clients are served.
    - name: Wait until a standby can take over
      ansible.builtin.command: failoverctl switchover --dry-run
      register: rolling__dry_run
      changed_when: false
      failed_when: false
      until: >-
        rolling__dry_run.rc != 1 or rolling__dry_run.stdout is search('would (wait|need)') or rolling__dry_run.attempts | default(0) >= 30
      retries: 30
      delay: 1

    - name: Switch over to a standby
      ansible.builtin.command: failoverctl switchover --yes --json
      environment:
        PRIMACY_REASON: "{{ (hostvars[primacy_controller].primacy__lock.playbook | default('a playbook'))[:200] }}"
        PRIMACY_MAX_WAIT: "{{ rolling__max_wait_s }}"
        PRIMACY_KEEP_SLOTS: "{{ rolling_keeps_slots | bool | string }}"
      register: rolling__switched
      changed_when: true

    - name: Name the logical slots that were lost
      ansible.builtin.import_tasks: lost.yml

    - name: Wait until this node has rejoined as a standby
      ansible.builtin.include_tasks: wait.yml

    - name: Fail if the primary has moved back to this node
      ansible.builtin.command: failoverctl status --json
      register: rolling__after
      changed_when: false
      failed_when: rolling__after.rc != 0 or (rolling__after.stdout | from_json).holder == inventory_hostname

- name: Drain the standby
  ansible.builtin.include_tasks: drain.yml
  when: rolling__drains

- name: Run the step
  ansible.builtin.include_role:
    name: "{{ rolling_role }}"
    tasks_from: "{{ rolling_tasks }}"

- name: Wait until the node has rejoined
  ansible.builtin.include_tasks: wait.yml

- name: End the drain
  when: rolling__drains and rolling__drain.rc != 2
  block:
    - name: Let the standby serve again
      ansible.builtin.command: failoverctl undrain
      register: rolling__undrain
      changed_when: true
      failed_when: rolling__undrain.rc != 0 and rolling__drain.rc == 0

    # Otherwise the next drain could leave the primary without any. A lagging standby does not hold up the run for ever.
    - name: Wait until the sync set is as large as before
      ansible.builtin.command: failoverctl status --json
      register: rolling__now
      changed_when: false
      until: >-
        rolling__now.attempts | default(0) >= 30 or (rolling__now.rc == 0
        and (rolling__now.stdout | from_json).sync.members | default([]) | length
        >= (rolling__status.stdout | from_json).sync.members | default([]) | length)
      retries: 30
      delay: 1
