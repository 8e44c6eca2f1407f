---
# Names the logical slots and unlogged rows that a switchover from this node would lose, or refuses it. Changes nothing.
- name: Look up the primary and the slots that its standbys lack
  ansible.builtin.command: failoverctl status --json
  register: rolling__status
  changed_when: false
  check_mode: false
  failed_when: false

- name: Check what a switchover would lose
  when: rolling__is_primary and primacy_node_hosts | length > 1
  block:
    # A standby synchronizes at least every 30 s.
    - name: Ask the primary, and wait for failover slots that must be kept
      ansible.builtin.command: failoverctl switchover --dry-run --json
      register: rolling__checked
      changed_when: false
      check_mode: false
      failed_when: false
      until: not rolling_keeps_slots | bool or not rolling__loss.is_synchronizing or rolling__checked.attempts | default(0) >= 15
      retries: 15
      delay: 5

    - name: Refuse to lose logical replication slots
      ansible.builtin.fail:
        msg: >-
          LogicalSlotsLost: the switchover would lose the logical replication slots {{ rolling__loss.slots | join(', ') }}, whose consumers
          would have to resynchronize. Nothing was installed or restarted. HINT: from PostgreSQL 17 on, see
          `primacy explain LogicalSlotsAtRisk`. Or accept the loss with -e update_lose_logical_slots=true.
      when: rolling_keeps_slots | bool and rolling__loss.slots | length > 0

    - name: Refuse to lose the rows of unlogged tables
      ansible.builtin.fail:
        msg: >-
          UnloggedRowsLost: the switchover {{ rolling__loss.unlogged }}. Nothing was installed or restarted. HINT: `ALTER TABLE … SET
          LOGGED` keeps a table. To accept the loss once, add --lose-unlogged-rows to `primacy update`, `restart`, `resize` or `shrink`,
          or else -e update_lose_unlogged_rows=true. To accept it always, set `primacy_lose_unlogged_rows: true`, and run `primacy apply`.
      when: rolling__loss.unlogged != '' and not rolling_lose_unlogged_rows | bool

    - name: Name what the switchover loses
      ansible.builtin.debug:
        msg: "{{ rolling__loss.lines }}"
      when: rolling__loss.lines | length > 0
