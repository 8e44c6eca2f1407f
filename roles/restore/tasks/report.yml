---
# Runs on the controller, after the declared roles were applied.
# The node plans again, so its warnings may be newer than those that were shown with the plan.
- name: Report the restore's warnings
  ansible.builtin.debug:
    msg: "WARNING: {{ item }}."
  loop: "{{ restore__found.warnings | default([]) }}"

- name: Report the logins, subscriptions and settings that need attention
  ansible.builtin.debug:
    msg: "{{ item.names | join(', ') }}: {{ item.text }}"
  loop:
    - names: "{{ restore__found.old_logins | default([]) }}"
      text: >-
        the inventory has no password for these roles, so they log in with those of the target time, even if these were replaced since.
        HINT: give each a password_file and run `primacy apply`, or use ALTER ROLE.
    - names: "{{ restore__found.subscriptions | default([]) }}"
      text: >-
        these subscriptions are disabled, and would skip rows if you enabled them. HINT: run ALTER SUBSCRIPTION … SET (slot_name = NONE) and
        DROP SUBSCRIPTION, empty their tables, and subscribe again.
    - names: "{{ restore__found.source_settings | default([]) }}"
      text: >-
        the source set these with ALTER SYSTEM, and this cluster does not keep them. HINT: add those that you need to postgresql_settings,
        and run `primacy apply`. Their values are in *.postgresql.auto.conf beside the data directory of {{ groups['db'] | sort | first }}.
  loop_control: {label: "{{ item.names | length }}"}
  when: item.names | length > 0

- name: Say what was masked, and what was not
  when: restore__masking_report | length > 0
  vars:
    restore__masking_report: "{{ restore__found.masking_report | default([]) }}"
  block:
    - name: Pass the masking report to the command primacy
      primacy.primacy.report:
        lines: "{{ restore__masking_report }}"
      register: restore__reported

    - name: Report the masked and the unmasked tables
      ansible.builtin.debug:
        msg: "{{ restore__masking_report }}"
      when: not restore__reported.is_passed_on
