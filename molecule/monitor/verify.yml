---
- name: Verify that the monitor samples PostgreSQL
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Kill the monitor
      ansible.builtin.command: systemctl kill --signal=KILL failover-monitor.service # noqa: command-instead-of-module
      changed_when: true

    - name: Wait for its new session
      ansible.builtin.command:
        argv: [psql, -XAtU, postgres, -c, "select true from pg_stat_activity where usename = 'primacy_monitor' limit 1"]
      register: verify_session
      changed_when: false
      until: verify_session.stdout == 't'
      retries: 60
      delay: 1
