---
# A module takes more than a second to find nothing to change, so each gets only the resources that before.yml has not found settled.
- name: Create the VPC, or look up the route tables of the existing one
  ansible.builtin.include_tasks: "{{ 'named_tables.yml' if primacy_vpc_id else 'vpc.yml' }}"
  when: not provision_before.is_vpc_settled

- name: Report what check mode cannot show in detail
  ansible.builtin.debug:
    msg: >-
      The cluster '{{ primacy_cluster }}' has no instances yet. A real run would create
      {{ provision_machines | map(attribute='name') | join(', ') }}, along with the network, the IAM role and the lease table.
  when: &unseen ansible_check_mode and (provision_vpc.vpc is not defined or provision_before.instances | length == 0)

- name: Skip the rest of the role in check mode
  ansible.builtin.meta: end_role
  when: *unseen

# A VPC has at most one internet gateway.
- name: Create the internet gateway
  amazon.aws.ec2_vpc_igw:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    tags: "{{ provision_tags | combine({'Name': primacy_cluster}) }}"
    purge_tags: false
  register: provision_made_igw
  when: provision_before.gateway_ids | length == 0 and provision_subnets | selectattr('public') | length > 0

# The module takes any subnet with this CIDR block. The role ownership has refused a foreign one.
- name: Create the subnets
  amazon.aws.ec2_vpc_subnet:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    cidr: "{{ item.cidr }}"
    az: "{{ item.az }}"
    map_public: "{{ item.public }}"
    tags: "{{ provision_tags | combine({'Name': primacy_cluster ~ '-' ~ item.name}) }}"
    purge_tags: false
  loop: "{{ provision_own_subnets | rejectattr('name', 'in', provision_settled_subnets) }}"
  loop_control: {label: "{{ item.name }}"}
  async: "{{ provision_async }}"
  poll: 0
  changed_when: ansible_check_mode and provision_subnet_jobs is changed # otherwise wait.yml reports it
  register: provision_subnet_jobs

- name: Set up the fencing network ACL
  ansible.builtin.include_tasks: fence_acl.yml
  when: provision_fencing_method == 'isolate'

- name: Create the security groups
  ansible.builtin.import_tasks: groups.yml

- name: Wait for the subnets
  ansible.builtin.include_tasks: wait.yml
  when: provision_subnet_jobs.results | length > 0
  vars:
    provision_jobs: "{{ provision_subnet_jobs.results }}"

- name: Record the subnet IDs
  ansible.builtin.set_fact:
    provision_subnet_ids: >-
      {{ dict(provision_subnet_jobs.results | map(attribute='item.name')
      | zip(provision_finished | default([]) | map(attribute='subnet.id', default=provision_planned_subnet_id)))
      | combine(provision_settled_subnets, provision_named_subnets | items2dict(key_name='name', value_name='id')) }}
