---
- name: Learn what the region says
  ansible.builtin.import_playbook: ../../playbooks/internal/discover.yml

- name: Back the node up
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: backup
  post_tasks:
    # As playbooks/prove.yml does on the primary.
    - name: See WAL arrive in the bucket
      ansible.builtin.include_role:
        name: backup
        tasks_from: prepare
