---
- name: Move the secrets to where primacy_secrets says
  ansible.builtin.include_tasks: step.yml
  vars:
    cluster_secrets__step: "{{ 'move-in' if cluster_secrets__are_stored else 'move-out' }}"
    cluster_secrets__more:
      roles: "{{ cluster_secrets__roles }}"
      checks_permissions: "{{ preflight_asks_the_account | bool }}"
