---
- name: Keep this released name working
  ansible.builtin.import_playbook: internal/check_inventory.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
