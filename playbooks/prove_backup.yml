---
# Tries whether the backups work: restores them to a random second on a machine of its own, reads all that came back, and compares it
# with what the cluster had then. Then the machine is ended, also after a failure. The cluster goes on meanwhile.
#   ansible-playbook playbooks/prove_backup.yml -i inventory/NAME [-e "prove_backup_to='2026-12-24 16:05:00'"]
- name: Look at the inventory
  ansible.builtin.import_playbook: internal/check_inventory.yml

- name: Name a moment
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Name it
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: begin

- name: Make a machine
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Make it
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: machine

- name: Restore on it
  hosts: ~^proof$ # a group that is not there is no reason for a warning
  any_errors_fatal: true
  become: true
  gather_facts: false
  ignore_unreachable: true # the machine must be ended all the same
  tasks:
    - name: Restore
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: restore

- name: End the machine
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: End it
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: end

- name: Judge what came back
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Judge it
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: judge
