---
- name: See backups that can be restored
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    # The module would not wait for a run that the timer has started.
    - name: Look whether a backup is due, as the timer does
      ansible.builtin.command: systemctl start failover-backup.service # noqa: command-instead-of-module
      changed_when: true

    - name: Back up what has changed since
      ansible.builtin.command: failoverctl backup create --json
      register: verify_made
      changed_when: true

    - name: Ask what can be restored
      ansible.builtin.command: failoverctl backup status --json
      register: verify_status
      changed_when: false

    - name: Is there a full backup, an incremental one, and all WAL since the first?
      ansible.builtin.assert:
        that:
          - (verify_made.stdout | from_json).kind == 'incremental'
          - verify_backups.backups >= 2
          - verify_backups.earliest < verify_backups.latest
          - verify_backups.gaps | length == 0
        quiet: true
        fail_msg: "{{ verify_made.stdout }} {{ verify_status.stdout }}"
      vars:
        verify_backups: "{{ verify_status.stdout | from_json }}"

    - name: Does the timer run?
      ansible.builtin.command: systemctl is-active failover-backup.timer # noqa: command-instead-of-module
      changed_when: false
