---
- name: Find the AWS account
  ansible.builtin.include_tasks: account.yml
  when: provision_caller is not defined and primacy_backup_bucket == 'create'

# Uses a script, because amazon.aws has no module for bucket lifecycle rules.
- name: Create the backup bucket
  primacy.primacy.controller:
    program: backup_bucket
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      bucket: "{{ provision_backup_bucket_name }}"
      kms_key: "{{ primacy_backup_kms_key }}"
      version_days: "{{ primacy_backup_version_days | int }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
  when: primacy_backup_bucket == 'create'

- name: Allow the nodes to read and write backups, but not to delete them permanently
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ primacy_iam_prefix }}-db"
    policy_name: backup
    policy_json: "{{ lookup('ansible.builtin.template', 'backup-policy.json.j2') }}"
    state: present

- name: Enable or disable the copy in a second region or account
  ansible.builtin.include_tasks: backup_copy.yml
  when: primacy_backup_bucket == 'create'
