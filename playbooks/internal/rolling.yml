---
# Runs a step on the group rolling_hosts, one node at a time, and stops at the first failure. See roles/rolling for the variables.
- name: Run the step on the standbys, one at a time
  hosts: "{{ rolling_hosts | default('rolling') | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: tasks/stop_if_lost.yml
  tasks:
    - name: Run the step unless this node is the primary
      ansible.builtin.include_role:
        name: rolling
      when: not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Run the step on the primary
  hosts: "{{ (rolling_hosts | default('rolling') ~ '_last') | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: tasks/stop_if_lost.yml
  roles:
    - {role: rolling, rolling_last: true}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
