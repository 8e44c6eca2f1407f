---
# The plan depends on the instances: a node stays in its zone when zones are added.
- name: Look up the account, the VPC and what it contains
  primacy.primacy.controller:
    program: survey
    step: before
    request:
      cluster: "{{ primacy_cluster | string }}"
      region: "{{ primacy_region }}"
      vpc_id: "{{ provision_vpc.vpc.id | default(primacy_vpc_id) }}"
      cidr: "{{ primacy_vpc_cidr }}"
      backups: "{{ provision__backups | default({}) }}"
      isolates: "{{ provision_fencing_method == 'isolate' }}"
      has_nat_gateways: "{{ primacy_egress == 'nat-gateway' }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__listed
  check_mode: false

- name: Record what exists
  ansible.builtin.set_fact:
    provision_before: "{{ provision__listed.result }}"
    provision_vpc: "{{ {'vpc': {'id': provision__listed.result.vpc_id}} if provision__listed.result.vpc_id else {} }}"
