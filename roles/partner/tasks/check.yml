---
# Changes nothing, unless partner__writes is set. Sets partner_found.
- name: Compare the cluster with its partner
  ansible.builtin.import_tasks: step.yml
  vars:
    partner__step: "{{ 'record' if partner__writes | default(false) else 'check' }}"
    partner__more: {own: "{{ partner__own }}", is_verified: "{{ partner__is_verified | default(false) }}"}

- name: Record whether the partner answers
  ansible.builtin.set_fact:
    partner_found: "{{ partner__done.result }}"
