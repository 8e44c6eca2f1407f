---
- name: Look up the AWS account
  amazon.aws.aws_caller_info:
  register: teardown_caller

- name: Clean up the backup storage, keeping any backups
  vars:
    teardown_bucket_name: "{{ ['primacy', teardown_cluster, teardown_caller.account, teardown_region] | join('-') }}"
  block:
    - name: Complete the copy in the second region, and disable replication
      ansible.builtin.command:
        chdir: "{{ role_path }}/../../src"
        argv:
          - "{{ ansible_playbook_python }}"
          - -mprimacy.controller.backup_copy
          - "{{ teardown_region }}"
          - "{{ teardown_bucket_name }}"
          - "{{ {} | to_json }}"
      register: teardown_copy
      changed_when: (teardown_copy.stdout | from_json).changed | length > 0

    - name: Delete the replication role (the copy is kept and still incurs charges)
      amazon.aws.iam_role:
        name: "{{ teardown_cluster }}-backup-copy"
        state: absent
      when: teardown_copy is changed or primacy_backup_copy_region | default('') != ''

    # S3 refuses to delete a bucket that contains any object, including old versions.
    - name: Delete the backup bucket if it is empty
      amazon.aws.s3_bucket:
        name: "{{ teardown_bucket_name }}"
        state: absent
      register: teardown_bucket
      failed_when: teardown_bucket is failed and 'BucketNotEmpty' not in teardown_bucket | string

    - name: Report the retained backups
      ansible.builtin.debug:
        msg: >-
          The backups remain in the bucket {{ teardown_bucket_name }} and still incur charges. To delete them permanently, including all
          old versions, open the bucket in the S3 console and choose Empty, then Delete.
      when: "'BucketNotEmpty' in teardown_bucket | string"
