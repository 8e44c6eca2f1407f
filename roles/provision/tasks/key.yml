---
- name: Look up the AWS account
  amazon.aws.aws_caller_info:
  register: provision_caller

# An existing key policy is kept; it may have been changed, for example to let another account restore EBS snapshots. The key is never
# deleted: without it, every volume and snapshot that it encrypts is lost.
- name: Create the cluster's KMS key with yearly rotation
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.volume_key
      - "{{ 'check' if ansible_check_mode else 'apply' }}"
      - "{{ provision_region }}"
      - "{{ provision_cluster }}"
    stdin: "{{ lookup('ansible.builtin.template', 'key-policy.json.j2') | from_json | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__key
  changed_when: provision__key.rc == 0 and (provision__key.stdout | from_json).changed
  check_mode: false

- name: Record the key's ARN
  ansible.builtin.set_fact:
    provision_made_key: "{{ provision__key.stdout | from_json }}"
