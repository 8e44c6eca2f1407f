---
- name: Enable or disable replication with its IAM role, and copy the objects that it does not cover
  primacy.primacy.controller:
    program: backup_copy
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      bucket: "{{ provision_backup_bucket_name }}"
      copy: "{{ provision_backup_copy }}"
      dry: "{{ ansible_check_mode }}"
      is_preflight: "{{ provision__only_checks_copy | default(false) }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_copied
  check_mode: false
  vars:
    provision_backup_copy:
      region: "{{ primacy_backup_copy_region or (primacy_region if primacy_backup_copy_bucket else '') }}"
      bucket: "{{ primacy_backup_copy_bucket }}"
      account: "{{ primacy_backup_copy_account | string }}"
      retention_days: "{{ primacy_backup_retention_days | int | string }}"
      version_days: "{{ primacy_backup_version_days | int | string }}"
      kms_key: "{{ primacy_backup_copy_kms_key }}"
      source_kms_key: "{{ primacy_backup_kms_key }}"
      iam_prefix: "{{ primacy_iam_prefix }}"
      iam_path: "{{ primacy_iam_path }}"
      iam_boundary: "{{ primacy_iam_boundary }}"

- name: Report a copy whose region does not answer
  ansible.builtin.debug:
    msg: "{{ provision_copied.result.notes }}"
  when: provision_copied is not skipped and provision_copied.result.notes | length > 0
