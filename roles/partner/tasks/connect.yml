---
- name: Create the peering with its routes, and the witness
  ansible.builtin.import_tasks: step.yml
  vars:
    partner__step: connect
    partner__more: {vpc_id: "{{ provision_vpc.vpc.id }}", tables: "{{ provision_route_table_ids }}"}
