---
# The part of this role that SSH depends on, for playbooks/access.yml. It uses only subnets that exist.
- name: Check that the cluster has instances
  ansible.builtin.assert:
    that: groups['aws_ec2'] | default([]) | length > 0
    quiet: true
    fail_msg: "NoMachines: found no instances of the cluster '{{ primacy_cluster }}'. HINT: `primacy apply` builds the cluster."

- name: Record the instances' VPC
  ansible.builtin.set_fact:
    provision_vpc: {vpc: {id: "{{ hostvars[groups['aws_ec2'][0]].ec2_vpc_id }}"}}

- name: Find what the VPC contains
  ansible.builtin.include_tasks: before.yml

# First, because it works at once, and also if the endpoint cannot move.
- name: Apply primacy_ssh_cidrs to the NAT instances
  ansible.builtin.include_tasks: groups.yml
  vars:
    provision__groups: "{{ provision_security_groups | selectattr('name', 'eq', 'nat') }}"

- name: Move the Instance Connect Endpoint out of the avoided zones
  ansible.builtin.include_tasks: connect_endpoint.yml
  when: provision_connect_endpoint | bool
  vars:
    primacy_instance: {id: i-0} # a placeholder for the inventory's ProxyCommand
    provision_subnet_ids: "{{ provision_subnets | primacy.primacy.existing_subnets(provision_before.subnets, primacy_cluster) }}"

- name: Finish the Instance Connect Endpoint
  ansible.builtin.include_tasks: await_connect_endpoint.yml
  loop: "{{ provision_connect.result.awaited | default([]) }}"
  loop_control: {loop_var: provision_awaited}
  when: not ansible_check_mode
