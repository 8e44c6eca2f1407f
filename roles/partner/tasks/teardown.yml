---
- name: Delete the peering, the partner's security group rules and the witness
  ansible.builtin.import_tasks: step.yml
  vars:
    partner__step: teardown
    partner__more:
      client_cidrs: []
      vpc_id: "{{ primacy_vpc_id or teardown_vpcs.vpcs | map(attribute='id') | first | default('') }}"

- name: Store the deletion of pair.json
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
