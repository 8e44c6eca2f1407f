---
- name: Keep this released name working
  ansible.builtin.import_playbook: internal/discover.yml
