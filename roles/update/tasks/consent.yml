---
- name: Look up the logical replication slots that a switchover would lose
  ansible.builtin.command: failoverctl status --json
  register: update__slots
  changed_when: false
  check_mode: false
  failed_when: false
  when: update__found.primary and update__found.due and not update_lose_logical_slots | bool

- name: Refuse an outage or a loss that was not accepted
  ansible.builtin.fail:
    msg: "{{ update__objections | join('\n') }}"
  when: update__objections | length > 0 and not update__only_warns

- name: Warn of what the update itself would refuse
  ansible.builtin.debug:
    msg: "{{ update__objections }}"
  when: update__objections | length > 0
