---
# Launches and sets up the temporary instance of `primacy extract`, which passes prove_backup__extract and terminates the instance.
# It takes no lock, because it changes nothing in the cluster.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml

- name: Launch a temporary instance
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Find the backups
      ansible.builtin.include_role:
        name: restore
        tasks_from: look
      vars:
        restore_cluster: "{{ primacy_cluster }}"
        restore_generation: "{{ prove_backup__extract.generation }}"
        restore__version: "{{ prove_backup__extract.version or postgresql_version }}"
        restore_to_lsn: "{{ prove_backup__extract.target.lsn }}"
        restore_timeline: "{{ prove_backup__extract.target.timeline }}"

    - name: Launch the instance
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: launch

- name: Install PostgreSQL on the temporary instance
  hosts: "{{ 'prove_backup_instance' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Set up the instance
      ansible.builtin.include_role:
        name: prove_backup
        tasks_from: extract
