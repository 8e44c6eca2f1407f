---
- name: Look up the AWS account
  amazon.aws.aws_caller_info:
  register: provision_caller

- name: Look up the cluster's KMS key
  amazon.aws.kms_key_info:
    alias: "{{ provision_key_alias }}"
  register: provision_keys

# An existing key policy is kept; it may have been changed, for example to let another account restore EBS snapshots. The key is never
# deleted: without it, every volume and snapshot that it encrypts is lost.
- name: Create the cluster's KMS key with yearly rotation
  amazon.aws.kms_key:
    alias: "{{ provision_key_alias }}"
    description: Volumes of the Primacy cluster {{ provision_cluster }}
    enable_key_rotation: true
    policy: "{{ omit if provision_keys.kms_keys else lookup('ansible.builtin.template', 'key-policy.json.j2') }}"
    tags: "{{ provision_tags }}"
    purge_tags: false
  register: provision_made_key
