---
- name: Learn what the region says
  ansible.builtin.import_playbook: ../../playbooks/internal/discover.yml

- name: Make the node's certificate
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Make the node's certificate
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: nodes

- name: Make a database node that nothing starts yet
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: postgresql
