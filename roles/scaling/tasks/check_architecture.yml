---
# Runs on the instances whose type is to change. EC2 would refuse only after the instance has stopped.
- name: Look up the architecture of the new instance types
  primacy.primacy.controller:
    program: images
    request:
      region: "{{ primacy_region }}"
      types: "{{ primacy_instance_types.values() | unique | list }}"
  run_once: true
  register: scaling_architectures
  check_mode: false

- name: Check that the new instance type has the instance's architecture
  ansible.builtin.assert:
    that: scaling_architecture in ['', ec2_architecture]
    quiet: true
    fail_msg: >-
      ArchitectureDiffers: {{ inventory_hostname }} is {{ ec2_instance_type }} ({{ ec2_architecture }}), but
      primacy_instance_types.{{ primacy_role }} is {{ primacy_instance_types[primacy_role] }} ({{ scaling_architecture }}). EC2 cannot
      change an instance's architecture. Nothing was changed. HINT: choose an {{ ec2_architecture }} type, or {{ 'build a new cluster and
      copy the data with pg_dump or logical replication' if primacy_role == 'db' else 'run `primacy replace ' ~ inventory_hostname ~ '`' }}.
  vars:
    scaling_architecture: "{{ scaling_architectures.result[primacy_instance_types[primacy_role]].architecture }}"

- name: Check that a node would find its data volume
  ansible.builtin.assert:
    that: primacy_role != 'db' or not scaling_architectures.result[primacy_instance_types.db].lacks_nvme
    quiet: true
    fail_msg: >-
      InstanceTypeWithoutNvme: primacy_instance_types.db is {{ primacy_instance_types.db | default('') }}, which does not attach EBS volumes
      as NVMe devices, so a node would start without its data. Nothing was changed. HINT: choose a Nitro type, such as t3, m7i, r7i or i4i.
