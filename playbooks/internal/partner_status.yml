---
- name: Find out which cluster of the pair this is
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Read the pair's state
      ansible.builtin.include_role:
        name: partner
        tasks_from: status
        apply: {run_once: true}
      run_once: true # noqa: run-once[task]
      when: primacy_pair is truthy and hostvars['localhost'].partner_is_standby is not defined

    - name: Read the state of a physical migration
      ansible.builtin.include_role:
        name: partner
        tasks_from: source
        apply: {run_once: true}
      run_once: true # noqa: run-once[task]
      when: (primacy_source is truthy or primacy_awaits_source) and hostvars['localhost'].partner_is_standby is not defined

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
