---
- name: Check the settings
  ansible.builtin.import_tasks: settings.yml

- name: Check the timings
  ansible.builtin.import_tasks: timings.yml

- name: Check the delayed standbys
  ansible.builtin.import_tasks: late_replay.yml

- name: Compare the instance types with the inventory
  ansible.builtin.import_tasks: instance_types.yml

- name: Check shared_buffers
  ansible.builtin.import_tasks: buffers.yml
  when: preflight_asks_the_account | bool
