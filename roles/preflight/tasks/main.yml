---
# Changes nothing. Each failure names the error, the actual and the expected value, and a remedy.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Check the basic settings
  ansible.builtin.import_tasks: choices.yml

- name: Check the PostgreSQL version
  ansible.builtin.import_tasks: version.yml

- name: Check the timings
  ansible.builtin.import_tasks: timings.yml

- name: Check the fencing configuration
  ansible.builtin.import_tasks: fencing.yml

- name: Check the load balancers' configuration
  ansible.builtin.include_tasks: balancer.yml
  loop: "{{ primacy_balancers | default([]) }}"
  loop_control: {loop_var: preflight__side}

- name: Check the pooler configuration
  ansible.builtin.import_tasks: pooling.yml

- name: Check the cluster name and the endpoints
  ansible.builtin.import_tasks: names.yml

- name: Check the backup configuration
  ansible.builtin.include_tasks: backup.yml
  when: primacy_backup | bool

- name: Check the delayed standbys
  ansible.builtin.import_tasks: late_replay.yml

- name: Check the IDs of existing network resources
  ansible.builtin.import_tasks: named_network.yml

- name: Check the network layout
  ansible.builtin.import_tasks: network.yml

- name: Compare the instance types with the inventory
  ansible.builtin.import_tasks: instance_types.yml

- name: Check the size of the nodes' IAM policies
  ansible.builtin.include_role:
    name: provision
    tasks_from: policy_size
  when: preflight__machines | length > 0

- name: Check the AWS account
  ansible.builtin.include_tasks: account.yml
  when: preflight_asks_the_account | bool

- name: Check that the accounts of IAM logins issue tokens
  ansible.builtin.include_role:
    name: iam_login
    tasks_from: issuers
  when: preflight_asks_the_account | bool and postgresql_iam_logins | default([], true) | length > 0

- name: Check that the writer's DNS name would resolve in the other VPCs
  ansible.builtin.include_role: {name: partner, tasks_from: step}
  when: preflight_asks_the_account | bool and primacy_writer_vpc_ids | length > 0
  vars:
    partner__step: check-vpcs
    partner__more: {name: "{{ primacy_writer_name }}", vpc_ids: "{{ primacy_writer_vpc_ids }}"}
