---
# Runs on the nodes. The primary may have changed since the test started.
- name: Look up the current primary
  ansible.builtin.command: failoverctl status --json
  register: prove_backup__status
  changed_when: false
  run_once: true
  until: prove_backup__status.rc == 0 and prove_backup__holder | default('', true) != ''
  retries: 60
  delay: 1

- name: Compare the restore markers, and store the result with the backups
  ansible.builtin.command:
    argv: [runuser, -u, postgres, --, failover-backup, --end-proof]
    stdin: "{{ prove_backup__result | to_json }}"
  delegate_to: "{{ prove_backup__holder }}"
  run_once: true
  register: prove_backup__judged
  changed_when: true

- name: Check that the restore test passed
  ansible.builtin.assert:
    that: prove_backup__verdict.wrong == ''
    fail_msg: >-
      ProofFailed: {{ primacy_cluster }} could not be restored to {{ prove_backup__target.moment }}: {{ prove_backup__verdict.wrong }}.
      HINT: run `primacy backup status`. If the repository has lost data, take a full backup now:
      `primacy backup create NAME`.
    success_msg: >-
      {{ primacy_cluster }} was restored to {{ prove_backup__target.moment }} in {{ (prove_backup__verdict.took_s / 60) | round(1) }}
      min, and {{ prove_backup__verdict.compared }} restore markers match. {{ 'Not read within the time limit: ' ~ prove_backup__copy.unread
      | join(', ') if prove_backup__copy.unread | default([]) else '' }}
  run_once: true
  vars:
    prove_backup__verdict: "{{ prove_backup__judged.stdout | from_json }}"
