---
# Takes partner__name, which is empty to give the name up, and partner__vpc_id. It also serves a cluster without a partner.
- name: Create or remove the private hosted zone for the writer's name
  ansible.builtin.import_tasks: step.yml
  vars:
    partner__step: name
    partner__more:
      name: "{{ partner__name }}"
      vpc_id: "{{ partner__vpc_id | default('') }}"
      vpc_ids: "{{ primacy_writer_vpc_ids if partner__name else [] }}"

- name: Store the zone's ID
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
