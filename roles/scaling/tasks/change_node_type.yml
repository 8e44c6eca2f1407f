---
# A step of roles/rolling.
# The agent first: it would start PostgreSQL again.
- name: Stop the agent, then PostgreSQL
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: stopped
  loop: [failover-agent.service, primacy-postgresql.service]

- name: Fit the settings to the new type, if they follow the instance
  primacy.primacy.host_program:
    name: resize_settings
    arguments: "{{ scaling_architectures.result[primacy_instance_types.db].size }}"

- name: Change the instance type
  ansible.builtin.include_tasks: change_type.yml
