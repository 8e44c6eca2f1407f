---
- name: Delete the peering, the partner's security group rules and the witness
  ansible.builtin.import_tasks: step.yml
  vars:
    partner__step: disconnect
    partner__more: {client_cidrs: "{{ postgresql_client_cidrs | default(primacy_client_cidrs) }}"}
