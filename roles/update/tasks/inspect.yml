---
- name: Find what is due now
  ansible.builtin.import_tasks: step.yml
  vars: {update__step: inspect}

- name: Record what is due
  ansible.builtin.set_fact:
    update__found: "{{ update__result }}"
