---
# A step of roles/rolling. A former primary has already restarted in its switchover.
- name: Check whether a restart is still due
  ansible.builtin.include_tasks: due.yml

- name: Restart a standby, or the only node in place
  ansible.builtin.include_role: {name: update, tasks_from: restart}
  when: backup__due.stdout == 't'

- name: Wait while PostgreSQL's start advances
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: await_copies

- name: Wait until PostgreSQL runs with its new settings
  ansible.builtin.command:
    argv: "{{ backup__psql + [backup__pending] }}"
  register: backup__restarted
  changed_when: false
  until: backup__restarted.stdout == 'f'
  retries: 300
  delay: 1
