---
- name: Delete the cluster's items from the lease table, and table and stack with their last user
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.forget_cluster
      - "{{ teardown_region }}"
      - "{{ teardown_store_table }}"
      - "{{ teardown_cluster }}"
  register: teardown_forgotten
  changed_when: teardown_forgotten.rc == 0 and (teardown_forgotten.stdout | from_json).changed
  when: teardown_left.volumes | length == 0 and not ansible_check_mode

- name: Report why the lease table is kept
  ansible.builtin.debug:
    msg: The table {{ teardown_store_table }} was kept, because {{ (teardown_forgotten.stdout | from_json).why }}.
  when: teardown_forgotten is not skipped and (teardown_forgotten.stdout | from_json).table == 'kept'
