---
- name: Delete the routes to the cluster's instances and virtual IPs
  ansible.builtin.import_tasks: network_step.yml
  vars: {teardown__step: routes, teardown__vpc_ids: ["{{ primacy_vpc_id }}"]}
