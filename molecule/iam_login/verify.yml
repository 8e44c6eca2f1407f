---
- name: Verify that the verifier runs, and can be removed
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Check that the verifier answers and has the keys
      ansible.builtin.command: /opt/failover-agent/current/venv/bin/primacy-node iam-login --check 0
      changed_when: false

    - name: Turn IAM logins off
      ansible.builtin.include_role:
        name: iam_login

    - name: Check that no unit is left
      ansible.builtin.command: systemctl list-units --all --no-legend 'failover-iam-login.*' # noqa: command-instead-of-module
      register: verify_units
      changed_when: false
      failed_when: verify_units.stdout != ''
