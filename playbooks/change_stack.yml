---
# Has a running cluster decide about failovers as ha_stack says: by Pacemaker, or by the agents alone. PostgreSQL goes on. While
# it changes nobody is replaced. Refuses a cluster that is not whole. Begun anew, it goes on.
#   ansible-playbook playbooks/change_stack.yml -i inventory/NAME
- name: Let the inventory name another stack than the one that runs
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Let it
      ansible.builtin.set_fact:
        check_stack_may_differ: true

- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

# Also because a node that comes back later would have a Pacemaker that believes in what was before.
- name: Refuse a cluster that is not whole
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Hand the decision back to the agents, where they shall have it
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Is every node here?
      ansible.builtin.assert:
        that: groups['db'] | difference(ansible_play_hosts) | length == 0
        quiet: true
        fail_msg: >-
          NodesMissing: {{ groups['db'] | difference(ansible_play_hosts) | join(', ') }} would not hear who decides from now on.
          Nothing was changed. HINT: start these machines in EC2, and leave --limit out.
      run_once: true

    - name: Hand it back
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: leave
      when: not primacy_has_pacemaker

# Pacemaker needs rights, rules and perhaps a host of its own.
- name: Make what the stack needs of the region
  ansible.builtin.import_playbook: provision.yml

- name: Set up the machines, and hand the decision to Pacemaker, where it shall have it
  ansible.builtin.import_playbook: hosts.yml

- name: Verify that clients can write
  ansible.builtin.import_playbook: prove.yml
