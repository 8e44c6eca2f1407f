---
- name: Enable or disable replication with its IAM role, and copy the objects that it does not cover
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.backup_copy
      - "{{ provision_region }}"
      - "{{ provision_backup_bucket_name }}"
      - "{{ provision_cluster }}"
      - "{{ provision_backup_copy | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_copied
  changed_when: provision_copied.rc == 0 and (provision_copied.stdout | from_json).changed | length > 0
  vars:
    provision_backup_copy:
      region: "{{ provision_backup_copy_region }}"
      kms_key: "{{ provision_backup_copy_kms_key }}"
      source_kms_key: "{{ provision_backup_kms_key }}"
      iam_prefix: "{{ primacy_iam_prefix }}"
      iam_path: "{{ primacy_iam_path }}"
      iam_boundary: "{{ primacy_iam_boundary }}"

- name: Report a copy whose region does not answer
  ansible.builtin.debug:
    msg: "{{ (provision_copied.stdout | from_json).notes }}"
  when: provision_copied is not skipped and (provision_copied.stdout | from_json).notes | length > 0
