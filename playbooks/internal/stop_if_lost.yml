---
# Follows every play on hosts, unless the next play has the same hosts. When a host is unreachable, any_errors_fatal ends only the play:
# Ansible counts that host twice, does not see that all have failed, and continues with the plays of other hosts. max_fail_percentage on
# the plays themselves would name no error, and would skip `always` on the hosts that did not fail.
- name: Stop if a host was lost
  hosts: "{{ 'localhost:all' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  max_fail_percentage: 0 # ends the playbook, although some hosts had failed before this play
  tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: tasks/stop_if_lost.yml
