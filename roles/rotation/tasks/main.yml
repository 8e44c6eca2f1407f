---
# Installs failover-rotation.timer while a role has rotate_days, and removes it otherwise. The roles, their secrets and the poolers' rules
# must exist first: a role's first rotation is due at once.
- name: Set up or remove password rotation
  ansible.builtin.include_tasks: timer.yml
  when: rotation__is_on or not primacy__found_paths or primacy__found_paths | select('search', '/failover-rotation|/rotation[.]json') is any
