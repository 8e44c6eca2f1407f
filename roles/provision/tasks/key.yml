---
- name: Find the AWS account
  ansible.builtin.include_tasks: account.yml
  when: provision_caller is not defined

# An existing key policy is kept; it may have been changed, for example to let another account restore EBS snapshots. The key is never
# deleted: without it, every volume and snapshot that it encrypts is lost.
- name: Create the cluster's KMS key with yearly rotation
  primacy.primacy.controller:
    program: volume_key
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      policy: "{{ lookup('ansible.builtin.template', 'key-policy.json.j2') | from_json | to_json }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__key
  check_mode: false

- name: Record the key's ARN
  ansible.builtin.set_fact:
    provision_made_key: "{{ provision__key.result }}"
