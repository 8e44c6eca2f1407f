---
- name: Keep this released name working
  ansible.builtin.import_playbook: internal/require_healthy.yml
