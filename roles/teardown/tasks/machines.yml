---
- name: Look up whose the instances are
  ansible.builtin.include_role:
    name: ownership
    tasks_from: list
  when: ownership_found.result is not defined

- name: Look up the instances
  amazon.aws.ec2_instance_info:
    filters:
      tag:primacy:cluster: "{{ primacy_cluster }}"
      instance-state-name: [pending, running, stopping, stopped, shutting-down]
  register: teardown_machines

- name: Terminate the instances
  primacy.primacy.controller:
    program: terminate_instances
    request:
      region: "{{ primacy_region }}"
      instance_ids: "{{ teardown_instance_ids }}"
      waits: false
      dry: "{{ ansible_check_mode }}"
  check_mode: false
  when: teardown_instance_ids | length > 0
  vars: &ours
    teardown_instance_ids: >-
      {{ teardown_machines.instances | map(attribute='instance_id')
      | difference(teardown_found | rejectattr('standing', 'equalto', 'ours') | map(attribute='name')) }}

# Their network interfaces block the deletion of the subnets.
- name: Wait until the instances are terminated
  when: teardown_instance_ids | length > 0 and not ansible_check_mode
  vars: *ours
  block:
    - name: Wait for the instances' termination
      amazon.aws.ec2_instance_info:
        filters:
          instance-id: "{{ teardown_instance_ids }}"
          instance-state-name: [pending, running, stopping, stopped, shutting-down]
      register: teardown__ending
      until: teardown__ending.instances | default(none) == [] or teardown__ending.attempts >= teardown__termination_polls
      retries: "{{ teardown__termination_polls }}"
      delay: 5

    - name: Check that no instance is left
      ansible.builtin.assert:
        that: teardown__ending.instances | length == 0
        quiet: true
        fail_msg: >-
          InstanceRemains: EC2 has yet to terminate {{ teardown__ending.instances | map(attribute='instance_id') | join(', ') }} in
          {{ teardown__ending.instances | map(attribute='placement.availability_zone') | unique | join(', ') }}. The data volumes, the
          network, the IAM roles and the lease remain. HINT: repeat the command later. In a lost zone, a termination may take until
          the zone returns.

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
      tag:primacy:cluster: "{{ primacy_cluster }}"
      tag:primacy:role: [db, db_next] # a volume keeps the tags of its launch
      status: [creating, available, in-use]
  register: teardown_left
