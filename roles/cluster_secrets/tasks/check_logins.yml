---
# Changes nothing.
- name: Refuse an inventory that would lock out a published login
  primacy.primacy.controller:
    program: secret_store
    step: check
    request: "{{ cluster_secrets__request | combine(cluster_secrets__logins) }}"
  environment: "{{ primacy_tag_environment }}"
  register: cluster_secrets__checked
  check_mode: false
  vars:
    cluster_secrets__logins:
      roles: "{{ cluster_secrets__roles }}"
      without_login: "{{ primacy_rotated_roles | rejectattr('keeps_login') | map(attribute='name') | list }}"
      ending: >-
        {{ postgresql_roles | primacy.primacy.roles_declared | selectattr('rotate_days', 'equalto', 0)
        | map(attribute='name') | list }}
