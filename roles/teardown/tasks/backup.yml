---
- name: In whose account are the backups?
  amazon.aws.aws_caller_info:
  register: teardown_caller

- name: Keep the backups, if there are any
  vars:
    teardown_bucket_name: "{{ ['primacy', teardown_cluster, teardown_caller.account, teardown_region] | join('-') }}"
  block:
    - name: Complete the copy in a second region, and end its replication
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

    - name: Remove the role of the replication; the copy stays, and costs money
      amazon.aws.iam_role:
        name: "{{ teardown_cluster }}-backup-copy"
        state: absent
      when: teardown_copy is changed or primacy_backup_copy_region | default('') != ''

    # S3 itself refuses to delete a bucket in which something is, an older version included.
    - name: Remove the bucket of the backups if it is empty
      amazon.aws.s3_bucket:
        name: "{{ teardown_bucket_name }}"
        state: absent
      register: teardown_bucket
      failed_when: teardown_bucket is failed and 'BucketNotEmpty' not in teardown_bucket | string

    - name: Say that the backups stay
      ansible.builtin.debug:
        msg: >-
          The backups stay, in the bucket {{ teardown_bucket_name }}, and cost money. To delete them for good, with every older
          version: open the bucket in the S3 console, choose Empty, then Delete.
      when: "'BucketNotEmpty' in teardown_bucket | string"
