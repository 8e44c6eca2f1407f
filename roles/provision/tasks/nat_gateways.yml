---
# Addresses are allocated and tagged first, so that the next run or a teardown finds them after an interruption.
- name: Allocate the missing Elastic IP addresses
  amazon.aws.ec2_eip:
    in_vpc: true
    tags: "{{ provision_tags | combine({'Name': primacy_cluster ~ '-nat-' ~ item}) }}"
  loop: "{{ provision_gateway_azs }}"
  when: primacy_cluster ~ '-nat-' ~ item not in provision_before.addresses | map(attribute='tags.Name', default='')
  register: provision_new_addresses

- name: Create a NAT gateway for each address that has none
  amazon.aws.ec2_vpc_nat_gateway:
    subnet_id: "{{ provision_subnet_ids['public-' ~ item] }}"
    allocation_id: "{{ provision_allocations[primacy_cluster ~ '-nat-' ~ item] }}"
    tags: "{{ provision_tags | combine({'Name': primacy_cluster ~ '-nat-' ~ item}) }}"
    purge_tags: false
    wait: true
  loop: "{{ provision_gateway_azs }}"
  async: "{{ provision_async }}"
  poll: 0
  changed_when: ansible_check_mode and provision_gateway_jobs is changed # otherwise wait.yml reports it
  register: provision_gateway_jobs

- name: Wait for the NAT gateways
  ansible.builtin.include_tasks: wait.yml
  vars:
    provision_jobs: "{{ provision_gateway_jobs.results }}"

- name: Record each zone's NAT gateway
  ansible.builtin.set_fact:
    provision_made_gateways: "{{ dict(provision_gateway_azs | zip(provision_finished | map(attribute='nat_gateway_id', default=''))) }}"
