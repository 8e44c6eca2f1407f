---
- name: Install or remove the timer for prewarming
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-prewarm
    unit_set_is_on: "{{ primacy_prewarm | bool }}"
