---
# Include this once PostgreSQL has the roles' passwords, with cluster_secrets__has_passwords, and after every change of ca.crt.
- name: Publish the application roles' logins
  ansible.builtin.include_tasks: step.yml
  vars:
    cluster_secrets__step: publish
    cluster_secrets__more:
      roles: "{{ cluster_secrets__roles }}"
      endpoints: "{{ primacy_endpoints }}"
      writer_name: "{{ primacy_writer_name }}"
      writer_balancer: "{{ primacy_verified_writer_balancer }}"
      has_passwords: "{{ cluster_secrets__has_passwords | default(false) | bool }}"
      locked_out: "{{ cluster_secrets__locked_out | default([]) }}"
  when: cluster_secrets__are_stored
