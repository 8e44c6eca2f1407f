---
# A step of roles/rolling.
- name: Stop PostgreSQL and what supervises it
  primacy.primacy.host_program:
    name: service
    arguments: {step: stop, node: "{{ inventory_hostname }}", may_be_primary: "{{ primacy_node_hosts == [inventory_hostname] }}"}

- name: Fit the settings to the new type, if they follow the instance
  primacy.primacy.host_program:
    name: resize_settings
    arguments: "{{ scaling_architectures.result[primacy_instance_types.db].size }}"

- name: Change the instance type
  ansible.builtin.include_tasks: change_type.yml
