---
- name: Set up the monitor
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: monitor
