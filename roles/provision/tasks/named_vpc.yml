---
- name: Look up the existing VPC
  amazon.aws.ec2_vpc_net_info:
    vpc_ids: ["{{ primacy_vpc_id }}"]
  register: provision_named_vpcs

- name: Record the VPC
  ansible.builtin.set_fact:
    provision_vpc: {vpc: "{{ provision_named_vpcs.vpcs | first }}"}

- name: Look up the VPC's route tables
  ansible.builtin.include_tasks: named_tables.yml
