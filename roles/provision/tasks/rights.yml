---
# First, because an alarm would fire once the nodes may no longer send metrics.
- name: Create the log groups, or remove the alarms if CloudWatch is switched off
  ansible.builtin.include_role:
    name: monitor
    tasks_from: cloudwatch
  vars:
    monitor__step: "{{ 'prepare' if primacy_has_cloudwatch else 'remove' }}"

- name: Create the IAM roles, their policies and their instance profiles
  primacy.primacy.controller:
    program: iam_roles
    request: "{{ provision_request }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
  vars:
    provision_request:
      cluster: "{{ primacy_cluster | string }}"
      region: "{{ primacy_region }}"
      trust: "{{ lookup('ansible.builtin.file', 'assume-role.json') | from_json }}"
      roles: "{{ provision_iam_roles | selectattr('is_needed') | items2dict(key_name='name', value_name='role') }}"
      unneeded: "{{ provision_iam_roles | rejectattr('is_needed') | map(attribute='name') | list }}"
      path: "{{ primacy_iam_path }}"
      boundary: "{{ primacy_iam_boundary | default('', true) }}"
      policies: "{{ primacy_iam_policies | default([], true) }}"
      dry: "{{ ansible_check_mode }}"
