---
- name: Check that the instance type can afford the inventory's own shared_buffers
  when: primacy_is_sized | default(false) and preflight_buffers != ''
  vars:
    preflight_buffers: >-
      {{ (postgresql_settings | default({}, true)).shared_buffers | default(postgresql_shared_buffers | default(''), true) }}
  block:
    - name: Look up the instance type's memory
      primacy.primacy.controller:
        program: images
        request: {region: "{{ primacy_region }}", types: ["{{ preflight__instance_types.db }}"]}
      register: preflight_types
      check_mode: false

    - name: Compare shared_buffers with the memory
      ansible.builtin.assert:
        that: preflight_buffers_problem == ''
        quiet: true
        fail_msg: "{{ preflight_buffers_problem }}"
      vars:
        preflight_buffers_problem: >-
          {{ preflight_buffers | primacy.primacy.buffers_problem(preflight__instance_types.db,
          preflight_types.result[preflight__instance_types.db].size) }}
