---
- name: Delete the cluster's items from the lease table
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.forget_cluster
      - "{{ teardown_region }}"
      - "{{ teardown_store_table }}"
      - "{{ teardown_cluster }}"
  register: teardown_forgotten
  changed_when: (teardown_forgotten.stdout | from_json).changed
  when: teardown_left.volumes | length == 0 and not ansible_check_mode

# Deleting the stack does not delete the table; the previous task did that if the table was empty.
- name: Delete the lease table's stack
  amazon.aws.cloudformation:
    stack_name: primacy-store-{{ teardown_store_table }}
    state: absent
  when: teardown_forgotten is not skipped and (teardown_forgotten.stdout | from_json).table == 'gone'
