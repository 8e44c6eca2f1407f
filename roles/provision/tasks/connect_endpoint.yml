---
# EC2 takes minutes, so the rest of the cluster is created meanwhile; await_connect_endpoint.yml waits.
- name: Create an Instance Connect Endpoint unless the VPC has one in a usable zone
  primacy.primacy.controller:
    program: connect_endpoint
    step: create
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      vpc_id: "{{ provision_vpc.vpc.id }}"
      subnets: "{{ provision_connect_subnets | select('in', provision_subnet_ids) | map('extract', provision_subnet_ids) | list }}"
      avoided: "{{ primacy_avoided_azs }}"
      has_jump_hosts: "{{ primacy_ssh_cidrs is truthy }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_connect
  check_mode: false
