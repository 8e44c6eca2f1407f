---
- name: Attach the partner
  hosts: "{{ 'prove_primary' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Attach a partner that is still empty
      ansible.builtin.include_role:
        name: partner
        tasks_from: attach
      when: primacy_pair is truthy and not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Say what to run next
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Report the pair's next step
      ansible.builtin.include_role:
        name: partner
        tasks_from: finish
      when: primacy_is_paired or partner_former is defined

    - name: Report that the cluster waits for its data
      ansible.builtin.debug:
        msg: "NextStep: the nodes have no database yet. Run `primacy migrate check --physical --from SOURCE`."
      when: partner_is_awaited | default(false) and primacy_move_in | default(false) | bool
