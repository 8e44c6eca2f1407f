---
# Deletes, in this order: alarms, instances, named data volumes, network, IAM role, lease.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Check the confirmation and the named volumes
  ansible.builtin.include_tasks: refuse.yml

- name: Look up whose the resources are
  ansible.builtin.include_role:
    name: ownership
    tasks_from: list

- name: Remove the CloudWatch alarms and dashboard, before the nodes fall silent
  ansible.builtin.include_role:
    name: monitor
    tasks_from: cloudwatch
  vars:
    monitor__step: remove
    monitor__delete_logs: "{{ teardown_logs }}"

- name: Remove the cluster's own SNS topic, so that the end of the nodes pages nobody
  ansible.builtin.include_role:
    name: provision
    tasks_from: topic
  when: primacy_has_own_topic
  vars: {provision__topic_step: remove}

- name: Remove the load balancers
  ansible.builtin.include_role:
    name: provision
    tasks_from: balancer
  loop: "{{ primacy_balancers | union(primacy_recorded_balancers) }}"
  loop_control: {loop_var: provision__side}
  vars:
    provision__balancer: [delete]

- name: Delete the routes through the cluster's NAT instances from retained route tables
  ansible.builtin.include_tasks: routes.yml
  when: primacy_vpc_id != ''

- name: Remove the instances
  ansible.builtin.include_tasks: machines.yml

- name: Delete the virtual IP routes from retained route tables, now that no agent can recreate them
  ansible.builtin.include_tasks: routes.yml
  when: primacy_vpc_id != ''

- name: Remove the peering and the witness
  ansible.builtin.include_role:
    name: partner
    tasks_from: teardown
  when: primacy_pair_file is file

- name: Record what is kept of the peering
  ansible.builtin.set_fact:
    teardown__kept: "{{ [partner__done.result.warning | default('')] }}"

- name: Give up the writer's DNS name
  ansible.builtin.include_role:
    name: partner
    tasks_from: writer_dns
  when: primacy_writer_dns_file is file
  vars: {partner__name: ""}

- name: Remove the network
  ansible.builtin.include_tasks: network.yml
  loop: "{{ teardown_vpcs.vpcs | map(attribute='id') | union([primacy_vpc_id] | select) }}"
  loop_control: {loop_var: teardown_vpc_id}

- name: Remove the IAM roles and the key pair
  ansible.builtin.include_tasks: rights.yml

- name: Remove the backup storage if it is empty
  ansible.builtin.include_tasks: backup.yml
  when: teardown_backup | bool and not ansible_check_mode

- name: Remove the lease if no data volume is left
  ansible.builtin.include_tasks: store.yml

- name: Delete the secrets if asked to
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: delete
  when: teardown_secrets | bool

- name: Report everything that remains
  ansible.builtin.include_tasks: remains.yml
  when: not ansible_check_mode
