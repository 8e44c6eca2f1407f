---
# A rotation needs a whole cluster: tests/lab/secrets/test_password_rotation.py runs it.
- name: Apply the role without a rotated password
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: rotation
