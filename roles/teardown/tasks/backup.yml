---
- name: Complete the copy in the second region, delete its IAM role, and delete the backup bucket if it is empty
  primacy.primacy.controller:
    program: backup_removal
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      iam_prefix: "{{ primacy_iam_prefix | string }}"
  environment: "{{ primacy_tag_environment }}"
  register: teardown_bucket

- name: Report a bucket of the same name that is not the cluster's
  ansible.builtin.debug:
    msg: "{{ teardown_bucket.result.notes }}"
  when: teardown_bucket.result.notes | length > 0
