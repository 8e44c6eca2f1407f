---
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
