---
- name: Look up whose the instances are
  ansible.builtin.include_role:
    name: ownership
    tasks_from: list
  when: ownership_found.result is not defined

- name: Look up the instances
  amazon.aws.ec2_instance_info:
    filters:
      tag:primacy:cluster: "{{ teardown_cluster }}"
      instance-state-name: [pending, running, stopping, stopped, shutting-down]
  register: teardown_machines

# Waits for termination, because their network interfaces block the deletion of the subnets.
- name: Terminate the instances
  amazon.aws.ec2_instance:
    instance_ids: "{{ teardown_instance_ids }}"
    state: absent
    wait: true
    wait_timeout: 900
  when: teardown_instance_ids | length > 0
  vars:
    teardown_instance_ids: >-
      {{ teardown_machines.instances | map(attribute='instance_id')
      | difference(teardown_found | rejectattr('standing', 'equalto', 'ours') | map(attribute='name')) }}

- name: Delete the named data volumes
  amazon.aws.ec2_vol:
    id: "{{ item }}"
    state: absent
  loop: "{{ teardown__volumes }}"
  register: teardown_deleted
  retries: 10
  delay: 3
  until: teardown_deleted is succeeded

- name: Look up the remaining data volumes
  amazon.aws.ec2_vol_info:
    filters:
      tag:primacy:cluster: "{{ teardown_cluster }}"
      tag:primacy:role: [db, db_next] # a volume keeps the tags of its launch
      status: [creating, available, in-use]
  register: teardown_left
