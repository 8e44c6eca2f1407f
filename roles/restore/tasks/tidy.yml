---
- name: Remove the restore's working files
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: ["{{ restore__dir }}", "{{ restore_data_dir }}.restoring"]
