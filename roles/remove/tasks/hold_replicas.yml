---
# The autoscaler could otherwise stop a replica during its conversion, or after it.
- name: Keep the leaving read replicas running
  primacy.primacy.controller:
    program: replicas
    step: hold
    request:
      store: {region: "{{ remove_region }}", table: "{{ remove_store_table | string }}", cluster: "{{ remove__partition | string }}"}
      replicas: "{{ dict(remove__replicas | zip(remove__replicas | map('extract', hostvars, ['primacy_instance', 'id']))) }}"
  register: scaling__held # noqa: var-naming[no-role-prefix]
  when: remove__replicas | length > 0 and not ansible_check_mode
  vars:
    remove__replicas: "{{ primacy_replica_hosts | intersect(groups['remove_standby'] | default([])) | sort }}"
