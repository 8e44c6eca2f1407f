---
# Starts the read replicas, so that the playbook configures them like any other node. The autoscaler stops none until
# release_replicas.yml has run. Starting and stopping them does not count as a change.
- name: Start the read replicas
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Start the read replicas
      ansible.builtin.include_role:
        name: scaling
        tasks_from: start_replicas
      when: primacy_replica_hosts | length > 0 and not ansible_check_mode

- name: Wait for the read replicas
  hosts: "{{ ('read*:&db:&up' if groups['up'] | default([]) | select('match', 'read[0-9]') | list else '!all') | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Wait for SSH
      primacy.primacy.wait_for_ssh:
        timeout: 300
      when: not replicas__may_be_silent | default(false)

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
