---
# Runs on the primary. A standby that is held back has the old version, and is compared once it has joined.
- name: Compare the standbys' data with the primary's
  ansible.builtin.command:
    argv: "{{ ['failoverctl', 'verify'] + ['--node'] | product(upgrade__compared) | flatten }}"
  register: upgrade__verified
  changed_when: false
  failed_when: false
  async: 604800
  poll: 2
  when: upgrade__compared | length > 0
  vars:
    upgrade__compared: "{{ upgrade__serving | difference([inventory_hostname]) | sort }}"

- name: Check that the standbys hold the primary's data
  ansible.builtin.assert:
    that: upgrade__verified.rc | default(1) == 0
    quiet: true
    fail_msg: >-
      {{ 'DataDiffers' if upgrade__verified.rc | default(1) == 3 else 'UpgradeUnfinished' }}: PostgreSQL {{ upgrade__version }} serves,
      but `failoverctl verify` has not confirmed the standbys' data: {{ upgrade__verified.stdout | default('') }}
      {{ upgrade__verified.stderr_lines | default([]) | select('search', '^(?!listing|waiting|comparing|examining)') | join(' ') }}
      HINT: repair these nodes, and run this playbook again.
  when: upgrade__verified is not skipped
