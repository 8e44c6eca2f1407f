---
- name: Make Corosync's key
  hosts: localhost
  gather_facts: false
  vars: {primacy_ha_stack: pacemaker}
  roles:
    - role: cluster_secrets

- name: Have Pacemaker decide
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: pacemaker
  post_tasks:
    - name: Hand it the decision
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: decide
      when: not ansible_check_mode
