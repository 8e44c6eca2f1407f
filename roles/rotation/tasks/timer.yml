---
- name: Require the program that rotates passwords
  ansible.builtin.include_role: {name: failover_agent, tasks_from: require_node_program}
  when: rotation__is_on and not ansible_check_mode

- name: Install or remove the rotation's settings and timer
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-rotation
    unit_set_is_on: "{{ rotation__is_on }}"
    unit_set_files: "{{ rotation__files if rotation__is_on else [{'path': '/etc/primacy/rotation.json', 'state': 'absent'}] }}"
    unit_set_leftovers: [/var/lib/primacy-rotation]

- name: Start rotating passwords
  ansible.builtin.import_tasks: start.yml
  when: rotation__is_on and not ansible_check_mode
