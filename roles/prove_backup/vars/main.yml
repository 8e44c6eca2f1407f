---
prove_backup__holder: "{{ (prove_backup__status.stdout | from_json).holder }}"
prove_backup__node: "{{ hostvars[groups['db'] | intersect(groups['up']) | sort | first] }}"
prove_backup__asked: "{{ prove_backup__node.prove_backup__begun.stdout | from_json }}"
prove_backup__filters:
  tag:primacy:proof: "{{ prove_backup_cluster }}"
  instance-state-name: [pending, running, stopping, stopped]
# Restore parameters, shared by the controller and the test instance.
prove_backup__restore: {cluster: "{{ prove_backup_cluster }}", to: "{{ prove_backup__asked.moment }}"}
prove_backup__key: "{{ 'alias/primacy-' ~ prove_backup_cluster if prove_backup_kms_key == 'create' else prove_backup_kms_key }}"
# Empty after a failure, whose reason comes from the controller or from the test instance.
prove_backup__copy: "{{ (hostvars['proof'] | default({})).prove_backup__copy | default({}) }}"
prove_backup__result:
  moment: "{{ prove_backup__asked.moment }}"
  is_random: "{{ prove_backup_to == '' }}"
  began: "{{ hostvars['localhost'].prove_backup__began }}"
  wrong: >-
    {{ hostvars['localhost'].prove_backup__wrong | default((hostvars['proof'] | default({})).prove_backup__wrong | default('', true), true)
    or ('' if prove_backup__copy else 'the test instance did not respond') }}
  ledger: "{{ prove_backup__copy.ledger | default('') }}"
