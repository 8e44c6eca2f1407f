---
- name: Delete the secrets from Secrets Manager and from the working copy
  ansible.builtin.include_tasks: step.yml
  vars:
    cluster_secrets__step: delete
  when: cluster_secrets__are_stored
