---
# In a VPC that existed before the cluster, deletes only resources with the cluster's tag, and none that the inventory names.
- name: Look up the VPC endpoints
  amazon.aws.ec2_vpc_endpoint_info:
    filters: "{{ teardown_here }}"
  register: teardown_endpoints

- name: Look up the route tables
  amazon.aws.ec2_vpc_route_table_info:
    filters: {vpc-id: "{{ teardown_vpc_id }}", tag:primacy:cluster: "{{ teardown_cluster }}"}
  register: teardown_tables

- name: Look up the subnets
  amazon.aws.ec2_vpc_subnet_info:
    filters: "{{ teardown_here }}"
  register: teardown_subnets

- name: Look up the security groups
  amazon.aws.ec2_security_group_info:
    filters: {vpc-id: "{{ teardown_vpc_id }}", tag:primacy:cluster: "{{ teardown_cluster }}"}
  register: teardown_groups

# The endpoint's security group shows that the cluster created one, even if the inventory no longer uses it.
- name: Remove the Instance Connect Endpoint
  ansible.builtin.include_tasks: connect_endpoint.yml
  when:
    - not ansible_check_mode
    - >-
      teardown_cluster ~ '-connect' in teardown_groups.security_groups | map(attribute='group_name')
      or 'ec2-instance-connect open-tunnel' in ansible_ssh_common_args | default('')
  vars:
    primacy_instance: {id: i-0} # a placeholder for the inventory's ProxyCommand

- name: Delete the VPC endpoints
  amazon.aws.ec2_vpc_endpoint:
    vpc_endpoint_id: "{{ item }}"
    state: absent
  loop: "{{ teardown_endpoints.vpc_endpoints | map(attribute='vpc_endpoint_id') }}"

- name: Remove the NAT gateways with their addresses
  ansible.builtin.include_tasks: nat_gateways.yml

- name: Delete the route tables
  amazon.aws.ec2_vpc_route_table:
    vpc_id: "{{ teardown_vpc_id }}"
    lookup: id
    route_table_id: "{{ item }}"
    state: absent
  loop: "{{ teardown_tables.route_tables | map(attribute='id') | difference(teardown_used_table_ids + teardown_named_ids) }}"

- name: Remove the internet gateway
  ansible.builtin.include_tasks: gateway.yml

- name: Delete the subnets
  amazon.aws.ec2_vpc_subnet:
    vpc_id: "{{ teardown_vpc_id }}"
    cidr: "{{ item }}"
    state: absent
  loop: "{{ teardown_own_subnets | map(attribute='cidr_block') }}"

- name: Remove the network ACLs and security groups
  ansible.builtin.include_tasks: guards.yml

- name: Delete the VPC
  amazon.aws.ec2_vpc_net:
    vpc_id: "{{ teardown_vpc_id }}"
    state: absent
  when: teardown_vpc_id != teardown_named_vpc_id
