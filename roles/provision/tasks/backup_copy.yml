---
- name: Create the role with which S3 replicates the backups
  amazon.aws.iam_role:
    name: "{{ provision_cluster }}-backup-copy"
    description: S3 copies the backups of {{ provision_cluster }} to {{ provision_backup_copy_region }}
    assume_role_policy_document: "{{ lookup('ansible.builtin.file', 'assume-role.json') | from_json | to_json | replace('ec2.', 's3.') }}"
    create_instance_profile: false
    tags: "{{ provision_tags }}"
    purge_tags: false
  register: provision_copy_role
  when: provision_backup_copy_region != ''

- name: Grant the replication role access to both buckets
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ provision_cluster }}-backup-copy"
    policy_name: replication
    policy_json: "{{ lookup('ansible.builtin.template', 'backup-copy-policy.json.j2') }}"
    state: present
  when: provision_backup_copy_region != ''

- name: Enable or disable replication, and copy the objects that it does not cover
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.backup_copy
      - "{{ provision_region }}"
      - "{{ provision_backup_bucket_name }}"
      - "{{ (provision_backup_copy if provision_backup_copy_region else {}) | to_json }}"
  register: provision_copied
  changed_when: (provision_copied.stdout | from_json).changed | length > 0
  vars:
    provision_backup_copy:
      cluster: "{{ provision_cluster }}"
      region: "{{ provision_backup_copy_region }}"
      bucket: "{{ provision_backup_copy_bucket }}"
      kms_key: "{{ provision_backup_copy_kms_key }}"
      role: "{{ provision_copy_role.iam_role.arn }}"

- name: Delete the replication role once replication is disabled # noqa: no-handler
  amazon.aws.iam_role:
    name: "{{ provision_cluster }}-backup-copy"
    state: absent
  when: "'replication ended' in (provision_copied.stdout | from_json).changed"
