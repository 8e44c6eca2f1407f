---
- name: Delete the routes that only this cluster needs
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.delete_routes', teardown_region, teardown_cluster,
      teardown_named_vpc_id] + teardown_virtual_ips }}
  register: teardown_routes
  changed_when: teardown_routes.stdout | from_json | length > 0
  when: not ansible_check_mode
