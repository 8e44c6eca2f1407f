---
- name: Delete the cluster's items from the lease table, and table and stack with their last user
  primacy.primacy.controller:
    program: forget_cluster
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      table: "{{ primacy_store_table | string }}"
  register: teardown_forgotten
  when: teardown_left.volumes | length == 0 and not ansible_check_mode

- name: Report why the lease table is kept
  ansible.builtin.debug:
    msg: The table {{ primacy_store_table }} was kept, because {{ teardown_forgotten.result.why }}.
  when: teardown_forgotten is not skipped and teardown_forgotten.result.table == 'kept'
