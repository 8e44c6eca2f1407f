---
# The module takes any VPC of this name and CIDR block. The role ownership has refused a foreign one.
- name: Create the VPC
  amazon.aws.ec2_vpc_net:
    name: "{{ primacy_cluster }}"
    cidr_block: "{{ primacy_vpc_cidr }}"
    dns_support: true # the module turns both on only in a new VPC
    dns_hostnames: true
    tags: "{{ provision_tags }}"
    purge_tags: false
  register: provision_vpc

- name: Find what the VPC contains
  ansible.builtin.include_tasks: before.yml
  when: provision_vpc.vpc is defined
