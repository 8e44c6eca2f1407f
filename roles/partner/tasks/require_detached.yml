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

- name: Check that the pair is not attached
  ansible.builtin.assert:
    # A cluster that its partner has left need not be detached: that would make it a second writer (X6), and is impossible without data.
    that: >-
      partner__pair.state | default('detached') in ['unattached', 'detached']
      or partner__pair.ended | default(false)
    quiet: true
    fail_msg: >-
      StillAttached: {{ primacy_cluster }} is attached to {{ partner__status.partner.cluster | default('') }}, as
      {{ partner__status.partner.state | default('') }}. Nothing was changed. HINT: if this is the writer and its partner is to remain,
      run `failoverctl region switchover` first. Then run `failoverctl region detach` in the cluster that remains, and this playbook with
      -e teardown_final_snapshot=false.
  vars:
    partner__pair: "{{ partner__status.partner | default({}, true) }}"
  when: partner__read.rc | default(1) == 0
