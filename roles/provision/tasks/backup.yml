---
- name: Look up the AWS account
  amazon.aws.aws_caller_info:
  register: provision_backup_caller
  when: provision_backup_bucket == 'create'

# By a program, because amazon.aws has no module for a bucket's lifecycle.
- name: Make the bucket of the backups
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.backup_bucket
      - "{{ provision_region }}"
      - "{{ provision_backup_bucket_name }}"
      - "{{ provision_cluster }}"
      - "{{ provision_backup_kms_key }}"
  register: provision_made_bucket
  changed_when: (provision_made_bucket.stdout | from_json).changed | length > 0
  when: provision_backup_bucket == 'create' and not ansible_check_mode

- name: Let the nodes write and read backups, and end none for good
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ provision_cluster }}-db"
    policy_name: backup
    policy_json: "{{ lookup('ansible.builtin.template', 'backup-policy.json.j2') }}"
    state: present

- name: Copy the backups to a second region, or no longer
  ansible.builtin.include_tasks: backup_copy.yml
  when: provision_backup_bucket == 'create' and not ansible_check_mode
