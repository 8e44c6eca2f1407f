---
- name: Verify the instances and their encryption
  primacy.primacy.controller:
    program: verify_machines
    request:
      region: "{{ primacy_region }}"
      instances: "{{ provision_standing.instances }}"
      planned: "{{ provision_machines | map(attribute='name') | list }}"
      kms_key: "{{ provision_key_arn }}"
      is_replacing: "{{ replace_request is defined }}"
      dry: "{{ ansible_check_mode }}"
  register: provision__verified
  check_mode: false

# Before the next task, whose hints let the user go on without another run.
- name: Allow the nodes to start instances with the key that their volumes have
  primacy.primacy.controller:
    program: role_policy
    request:
      region: "{{ primacy_region }}"
      role: "{{ primacy_iam_prefix }}-db"
      name: volume-keys
      document: "{{ provision_key_policy }}"
      dry: "{{ ansible_check_mode }}"
  check_mode: false
  when: provision_needs_key_policy
  vars:
    provision_volume_keys: "{{ provision__verified.result.node_keys }}"

- name: Apply the data volumes' minimum size, IOPS, throughput and tags
  primacy.primacy.controller:
    program: data_volumes
    request: "{{ provision_request | combine(provision_data_volume_speed) }}"
  register: provision_data_volumes
  check_mode: false
  vars:
    provision_request:
      step: apply
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      size_gib: "{{ primacy_data_volume_gib | int }}"
      autoscaling: "{{ primacy_data_volume_max_gib | int > 0 }}"
      dry: "{{ ansible_check_mode }}"
