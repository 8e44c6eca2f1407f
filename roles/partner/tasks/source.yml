---
# Runs once on a node, after the agents have their settings. To the agents, the source of a physical migration is a partner.
- name: Wait until the agents have begun to follow the source
  ansible.builtin.command: failoverctl status --json
  register: partner__read
  changed_when: false
  check_mode: false
  failed_when: partner__read.rc != 0
  until: >-
    partner__read.attempts | default(0) >= 60 or partner__read.rc == 0
    and (ansible_check_mode or (partner__status.partner or {}).state | default('unattached') != 'unattached')
  retries: 60
  delay: 1
  when: primacy_source is truthy

- name: Record the cluster's part in the migration
  ansible.builtin.set_fact:
    partner_is_standby: "{{ primacy_awaits_source or (partner__status.partner or {}).state | default('') == 'standby' }}"
    partner_is_awaited: "{{ primacy_awaits_source }}"
  delegate_to: localhost
  delegate_facts: true
