---
# A new cluster with another's data, as it was at a moment: docs/how-to/backup-and-pitr.md.
#   -e restore_cluster=NAME [-e restore_to=2026-12-24T16:05:00Z]
# With `--tags plan` it says what it would do, and changes nothing.
- name: See what can be restored
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tags: plan
  roles:
    - role: primacy # for its settings
  tasks:
    - name: See what can be restored
      ansible.builtin.include_role:
        name: restore
        tasks_from: plan
        apply: {tags: plan}

- name: Make the network, the machines and the store
  ansible.builtin.import_playbook: provision.yml

- name: Let the nodes read the backups
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Let them
      ansible.builtin.include_role:
        name: restore
        tasks_from: rights
      vars:
        restore__rights: present

# What was restored is adopted like the data of any server.
- name: Set up the machines
  ansible.builtin.import_playbook: hosts.yml
  vars:
    postgresql_adopt_host: "{{ groups['db'] | sort | first }}"

- name: Verify that clients can write
  ansible.builtin.import_playbook: prove.yml

- name: Take the right to read the backups back
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Take it back
      ansible.builtin.include_role:
        name: restore
        tasks_from: rights
      vars:
        restore__rights: absent

- name: Tidy up
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Remove what only the restore needed
      ansible.builtin.include_role:
        name: restore
        tasks_from: tidy
