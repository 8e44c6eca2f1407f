---
- name: Hand the read replicas back to the autoscaler
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Let the autoscaler stop the replicas that the load does not need
      primacy.primacy.controller:
        program: replicas
        step: release
        request:
          store: "{{ scaling__held.result.store }}"
          replicas: >-
            {{ primacy_replica_hosts | map('extract', hostvars) | selectattr('hosts_configured', 'defined')
            | map(attribute='inventory_hostname') | list }}
      when: scaling__held.result is defined
