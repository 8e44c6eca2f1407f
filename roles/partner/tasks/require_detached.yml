---
# For teardown.yml. Only an agent that answers can object, so that a broken cluster can still be deleted.
- name: Read the pair's state
  ansible.builtin.command: failoverctl status --json
  register: partner__read
  changed_when: false
  failed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false # it would override ignore_unreachable
  # The agents notice within seconds that the partner has detached.
  until: partner__read.attempts | default(0) >= 5 or partner__read.rc | default(1) != 0 or partner__has_ended
  retries: 5
  delay: 3

- name: Check that the pair is not attached
  ansible.builtin.assert:
    that: partner__has_ended
    quiet: true
    fail_msg: >-
      StillAttached: {{ primacy_cluster }} is attached to {{ partner__status.partner.cluster | default('') }}, as
      {{ partner__status.partner.state | default('') }}. Nothing was changed. HINT: run `primacy -i INVENTORY teardown --partner
      PARTNER_INVENTORY`, which leaves the database to the partner. If the partner has detached unseen, stop
      this cluster's instances and add -e teardown_final_snapshot=false.
  when: partner__read.rc | default(1) == 0
