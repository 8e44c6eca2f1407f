---
# Include this after every write to the secrets directory, and before a new secret is used. It works in a play on any hosts.
- name: Store the secrets directory in Secrets Manager
  ansible.builtin.include_tasks: step.yml
  vars:
    cluster_secrets__step: store
  when: cluster_secrets__are_stored
