---
- name: Keep this released name working
  ansible.builtin.import_playbook: internal/check_inventory.yml
