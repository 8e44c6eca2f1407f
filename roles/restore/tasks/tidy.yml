---
- name: Remove the restore's working files
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: ["{{ restore__dir }}", "{{ postgresql_data_dir }}.restoring"]
