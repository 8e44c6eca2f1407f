---
# The autoscaler could otherwise stop a replica during its conversion, or after it.
- name: Keep the running read replicas from being stopped
  primacy.primacy.controller:
    program: replicas
    step: hold
    request:
      store: {region: "{{ primacy_region }}", table: "{{ primacy_store_table | string }}", cluster: "{{ remove__partition | string }}"}
      replicas: "{{ dict(remove__replicas | zip(remove__replicas | map('extract', hostvars, ['primacy_instance', 'id']))) }}"
  register: scaling__held # noqa: var-naming[no-role-prefix]
  when: remove__replicas | length > 0 and (remove_hosts is truthy or 'remove_primary' in groups) and not ansible_check_mode
  vars:
    remove__replicas: "{{ primacy_replica_hosts | intersect(groups['up']) | sort }}"
