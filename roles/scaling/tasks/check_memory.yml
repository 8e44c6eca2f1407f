---
# Runs after check_architecture.yml. The node starts with its own file, whatever the inventory says by now.
- name: Read postgresql.conf
  ansible.builtin.slurp:
    src: /etc/primacy/postgresql/postgresql.conf
  become: true
  register: scaling_conf

- name: Check that the new instance type can afford shared_buffers
  ansible.builtin.assert:
    that: scaling_problem == ''
    quiet: true
    fail_msg: "{{ scaling_problem }} Nothing was changed."
  vars:
    scaling_problem: >-
      {{ scaling_conf.content | b64decode
      | primacy.primacy.conf_problem(primacy_instance_types.db, scaling_architectures.result[primacy_instance_types.db].size) }}
