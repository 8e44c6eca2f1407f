---
- name: Verify that prewarming runs, and can be turned off
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Run the service of the active timer
      ansible.builtin.shell: # noqa: command-instead-of-module
        cmd: systemctl is-active failover-prewarm.timer && systemctl start failover-prewarm.service
      changed_when: false

    - name: Turn prewarming off
      ansible.builtin.include_role:
        name: prewarm

    - name: Check that no unit is left
      ansible.builtin.command: systemctl list-units --all --no-legend 'failover-prewarm.*' # noqa: command-instead-of-module
      register: verify_units
      changed_when: false
      failed_when: verify_units.stdout != ''
