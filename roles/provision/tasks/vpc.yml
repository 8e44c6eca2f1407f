---
- name: Create the VPC
  amazon.aws.ec2_vpc_net:
    name: "{{ provision_cluster }}"
    cidr_block: "{{ provision_vpc_cidr }}"
    tags: "{{ provision_tags }}"
    purge_tags: false
  register: provision_vpc
