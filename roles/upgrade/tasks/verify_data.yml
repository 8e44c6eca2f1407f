---
# Runs on the primary. A standby that is held back has the old version, and is compared once it has joined.
# The timeout is long, because the standbys may still be replaying the rebuilt indexes.
- name: Compare the standbys' data with the primary's; for the progress, see journalctl -t failover-verify
  primacy.primacy.long_work:
    name: failover-verify
    argv: >-
      {{ ['failoverctl', 'verify', '--timeout', 900, '--max-rate', upgrade_verify_max_rate]
      + ['--node'] | product(upgrade__compared) | flatten }}
    joins: true
  register: upgrade__verified
  changed_when: false
  failed_when: false
  when: upgrade__compared | length > 0
  vars:
    upgrade__compared: "{{ upgrade__serving | difference([inventory_hostname]) | sort }}"

- name: Check that the standbys hold the primary's data
  ansible.builtin.assert:
    that: upgrade__verified.rc | default(1) == 0
    quiet: true
    fail_msg: >-
      {{ 'DataDiffers' if upgrade__verified.rc | default(1) == 3 else 'UpgradeUnfinished' }}: PostgreSQL {{ upgrade__version }} serves,
      but `primacy verify` has not confirmed the standbys' data:
      {{ upgrade__verified.stdout | default('') or upgrade__verified.log | default([]) | join(' ') or upgrade__verified.msg | default('') }}
      HINT: repair these nodes, and repeat the command.
  when: upgrade__verified is not skipped
