---
- name: Restart the agent if its files have changed
  ansible.builtin.import_tasks: restart.yml
  when: not ansible_check_mode

- name: Verify the agent
  ansible.builtin.import_tasks: verify.yml
