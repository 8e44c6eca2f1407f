---
- name: Turn prewarming on
  hosts: db
  become: true
  gather_facts: false
  vars:
    primacy_prewarm: true
  roles:
    - role: prewarm
