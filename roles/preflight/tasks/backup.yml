---
- name: Check the backup bucket's name
  ansible.builtin.assert:
    that: primacy_backup_bucket is match('^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$')
    quiet: true
    fail_msg: >-
      BadBucketName: primacy_backup_bucket is '{{ primacy_backup_bucket }}'; expected 'create' or the name of an existing bucket: 3 to
      63 lowercase letters, digits and hyphens. HINT: {{ 'write ' ~ preflight_plain if preflight_plain is
      match('^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$') else 'remove the setting to have a bucket created. A bucket with a dot in its name cannot
      be reached over TLS' }}.
  vars:
    preflight_plain: >-
      {{ primacy_backup_bucket | trim | regex_replace('^(s3://|arn:[a-z-]+:s3:::|https://)', '') | regex_replace('[/.].*$', '')
      | lower }}

- name: Check the length of the generated bucket name
  ansible.builtin.assert:
    that: preflight_made | length <= 63
    quiet: true
    fail_msg: >-
      BucketNameTooLong: the bucket for primacy_cluster '{{ primacy_cluster }}' would be named {{ preflight_made }}, which has
      {{ preflight_made | length }} characters; S3 allows 63. HINT: create a versioned bucket yourself and set primacy_backup_bucket to
      its name.
  when: primacy_backup_bucket == 'create'
  vars:
    preflight_made: "{{ ['primacy', primacy_cluster, 'ACCOUNT-ID12', primacy_region] | join('-') }}"

- name: Check that the backup key is a KMS key ARN
  ansible.builtin.assert:
    that: >-
      primacy_backup_kms_key == ''
      or primacy_backup_kms_key is match('^arn:[a-z-]+:kms:' ~ primacy_region ~ ':[0-9]{12}:key/[a-zA-Z0-9-]+$')
    quiet: true
    fail_msg: >-
      BadBackupKey: primacy_backup_kms_key is '{{ primacy_backup_kms_key }}'; expected the ARN of a KMS key in {{ primacy_region }},
      or an empty value for S3-managed keys. HINT: aws kms describe-key --region {{ primacy_region }} --key-id ALIAS-OR-ID --query
      KeyMetadata.Arn

- name: Check that the backups can be copied to the second region
  ansible.builtin.assert:
    that: preflight_copy_fault == ''
    quiet: true
    fail_msg: "BadBackupCopy: primacy_backup_copy_region is '{{ primacy_backup_copy_region }}', {{ preflight_copy_fault }}."
  when: primacy_backup_copy_region != '' and primacy_backup_copy_bucket == ''
  vars:
    preflight_copy_fault: >-
      {{ primacy_backup_copy_region | primacy.primacy.backup_copy_problem(cluster=primacy_cluster, region=primacy_region,
      bucket=primacy_backup_bucket, kms_key=primacy_backup_kms_key, copy_kms_key=primacy_backup_copy_kms_key) }}

- name: Check that the backups can be copied to the other account
  ansible.builtin.assert:
    that: preflight_copy_fault == ''
    quiet: true
    fail_msg: "BadBackupCopy: {{ preflight_copy_fault }}."
  when: primacy_backup_copy_bucket != '' or primacy_backup_copy_account != ''
  vars:
    preflight_copy_fault: "{{ primacy_backup_copy_bucket | primacy.primacy.account_copy_problem(**preflight__copy) }}"
    preflight__copy:
      account: "{{ primacy_backup_copy_account }}"
      region: "{{ primacy_backup_copy_region or primacy_region }}"
      bucket: "{{ primacy_backup_bucket }}"
      kms_key: "{{ primacy_backup_kms_key }}"
      copy_kms_key: "{{ primacy_backup_copy_kms_key }}"

- name: Check how long old versions are kept
  ansible.builtin.assert:
    that: primacy_backup_version_days | int in range(1, 3651) and primacy_backup_bucket == 'create'
    quiet: true
    fail_msg: >-
      RetentionOutOfRange: primacy_backup_version_days is {{ primacy_backup_version_days }}, expected 1 to 3650, and a bucket that Primacy
      creates. HINT: for your own bucket, remove the setting and use a lifecycle rule.
  when: primacy_backup_version_days | int != 0

- name: Check that only one WAL archive is configured
  ansible.builtin.assert:
    that: preflight__archive_commands | select | list | length == 0
    quiet: true
    fail_msg: >-
      ArchiveTwice: primacy_backup is true, so pgBackRest archives WAL, but the inventory also sets its own command:
      {{ preflight__archive_commands | select | join(' and ') }}. HINT: remove postgresql_archive_command and postgresql_restore_command,
      or set primacy_backup to false.

- name: Check the backup retention
  ansible.builtin.assert:
    that: primacy_backup_retention_days | int in range(7, 36)
    quiet: true
    fail_msg: >-
      RetentionOutOfRange: primacy_backup_retention_days is {{ primacy_backup_retention_days }}, expected 7 to 35.
      HINT: `primacy backup create NAME` takes a named backup, which is kept until you delete it.

- name: Check the backup window
  ansible.builtin.assert:
    that: primacy_backup_window | primacy.primacy.window_complaint == ''
    quiet: true
    fail_msg: >-
      BackupWindowImpossible: primacy_backup_window: {{ primacy_backup_window | primacy.primacy.window_complaint }}. HINT: use a quoted
      UTC range such as "02:00-04:00", or remove the setting.
