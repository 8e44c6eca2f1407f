---
# First, because an alarm would fire once the nodes may no longer send metrics.
- name: Create the log groups, or remove the alarms if CloudWatch is switched off
  ansible.builtin.include_role:
    name: monitor
    tasks_from: cloudwatch
  vars:
    monitor__step: "{{ 'prepare' if primacy_has_cloudwatch else 'remove' }}"

# The requests are in vars/main/services.yml.
- name: Create the IAM roles, the KMS key, the backup bucket and the lease table, then enable or disable the backups' copy
  primacy.primacy.controller:
    program: together
    request:
      stages:
        - iam_roles: "{{ provision__roles_request }}"
          volume_key: "{{ provision__key_request if primacy_kms_key == 'create' else {} }}"
          backup_bucket: "{{ provision__bucket_request if provision__has_own_bucket else {} }}"
          lease_table: "{{ provision__table_request }}"
        - backup_copy: "{{ provision__copy_request if provision__has_own_bucket else {} }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__services
  check_mode: false

- name: Report a copy whose region does not answer
  ansible.builtin.debug:
    msg: "{{ provision__services.result.backup_copy.notes }}"
  when: provision__services.result.backup_copy.notes | default([]) | length > 0
