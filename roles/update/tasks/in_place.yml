---
- name: Restart the primary while failover is paused
  vars:
    update__standby: >-
      {{ primacy_node_hosts | intersect(groups['up']) | reject('equalto', inventory_hostname) | first | default(inventory_hostname) }}
  block:
    # The step resumes failover itself, unless the primary's host is lost meanwhile.
    - name: Have a standby resume failover in five minutes
      primacy.primacy.host_program: {name: service, arguments: {step: resume_later}}
      delegate_to: "{{ update__standby }}"
      register: update__timer

    - name: Restart PostgreSQL in place
      ansible.builtin.import_tasks: step.yml
      vars: {update__step: in_place}

    - name: Cancel the timer # noqa: no-handler
      primacy.primacy.host_program: {name: service, arguments: {step: cancel_resume}}
      delegate_to: "{{ update__standby }}"
      when: update__timer is changed
