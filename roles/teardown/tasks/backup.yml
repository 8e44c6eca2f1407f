---
- name: Complete the copy in the second region, delete its IAM role, and delete the backup bucket if it is empty
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.backup_removal
      - "{{ teardown_region }}"
      - "{{ teardown_cluster }}"
      - "{{ primacy_iam_prefix }}"
  environment: "{{ primacy_tag_environment }}"
  register: teardown_bucket
  changed_when: teardown_bucket.rc == 0 and (teardown_bucket.stdout | from_json).changed | length > 0

- name: Report the buckets that are kept
  ansible.builtin.debug:
    msg: "{{ (teardown_bucket.stdout | from_json).notes }}"
  when: (teardown_bucket.stdout | from_json).notes | length > 0
