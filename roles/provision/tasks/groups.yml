---
# Rules that others added are kept, because unknown clients may depend on them.
- name: Create a security group per role
  amazon.aws.ec2_security_group:
    name: "{{ provision_cluster }}-{{ item.name }}"
    description: "{{ item.description }}"
    vpc_id: "{{ provision_vpc.vpc.id }}"
    rules: "{{ item.rules }}"
    purge_rules: false
    purge_rules_egress: false
    tags: "{{ provision_tags | combine({'Name': provision_cluster ~ '-' ~ item.name}) }}"
    purge_tags: false
  loop: "{{ provision_security_groups }}"
  loop_control: {label: "{{ item.name }}"}
  async: "{{ provision_async }}"
  poll: 0
  changed_when: false
  register: provision_group_jobs

- name: Wait for the security groups
  ansible.builtin.include_tasks: wait.yml
  vars:
    provision_jobs: "{{ provision_group_jobs.results }}"

- name: Record the security group IDs
  ansible.builtin.set_fact:
    provision_group_ids: >-
      {{ dict(provision_security_groups | map(attribute='name') | zip(provision_finished | map(attribute='group_id'))) }}
