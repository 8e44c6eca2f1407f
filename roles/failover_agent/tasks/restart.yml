---
# PostgreSQL runs in a unit of its own, the gate lives in the kernel, the lease in the store: none of them notices, and the
# next life of the agent goes on with the lease of this one (L2). Fails where the node is not as well after it
# as it was before, so that no further agent is restarted.
- name: Read the cluster's status before the restart
  ansible.builtin.command: failoverctl status --json
  register: failover_agent__before
  changed_when: false
  failed_when: false

- name: Check whether a restart is still due
  ansible.builtin.include_tasks: due.yml

- name: Restart the agent
  when: "'due:' in failover_agent__due.stdout"
  vars:
    failover_agent__was: "{{ failover_agent__before.stdout | from_json if failover_agent__before.rc | default(1) == 0 else {} }}"
    failover_agent__state: >-
      {{ failover_agent__was.members | default([]) | selectattr('name', 'equalto', failover_agent_node)
      | map(attribute='state') | first | default('') }}
  block:
    # A restart would end it, and a clone begins anew.
    - name: Wait for a clone or rewind
      ansible.builtin.include_tasks: await_copies.yml
      vars:
        failover_agent__awaited: ["{{ failover_agent_node }}"]
      when: failover_agent__state is match('(clone|rewind)')

    - name: Wait until no long job runs here
      ansible.builtin.command: failoverctl status --json
      register: failover_agent__busy
      changed_when: false
      until: >-
        failover_agent__busy.rc != 0 or (failover_agent__busy.stdout | from_json).members
        | selectattr('name', 'equalto', failover_agent_node) | map(attribute='state') | first
        is not match('(clone|rewind|initdb)')
      retries: 600
      delay: 1
      when: failover_agent__state is match('(clone|rewind|initdb)')

    - name: Start the agent anew
      ansible.builtin.systemd_service:
        name: failover-agent.service
        state: restarted
        daemon_reload: true

    # What ran or streamed before must again; what was no better than stopped need not be better now.
    # A primary that lost its lease never will: the next task says so.
    - name: Wait until this node is as well as before
      ansible.builtin.command: failoverctl status --json
      register: failover_agent__after
      changed_when: false
      until: >-
        failover_agent__after.rc == 0
        and (failover_agent__state not in ['running', 'streaming']
        or (failover_agent__state == 'running' and (failover_agent__after.stdout | from_json).epoch > failover_agent__was.epoch)
        or (failover_agent__after.stdout | from_json).members | selectattr('name', 'equalto', failover_agent_node)
        | map(attribute='state') | first == failover_agent__state)
      retries: 60
      delay: 1

    - name: Did it keep the lease that it had?
      ansible.builtin.assert:
        that: failover_agent__now.holder == failover_agent__was.holder and failover_agent__now.epoch == failover_agent__was.epoch
        quiet: true
        fail_msg: >-
          LeaseMoved: before the agent of {{ failover_agent_node }} was restarted, {{ failover_agent__was.holder }} held the
          lease in epoch {{ failover_agent__was.epoch }}, now {{ failover_agent__now.holder }} holds it in epoch
          {{ failover_agent__now.epoch }}; no further agent is restarted.
          HINT: `journalctl -u failover-agent` on both says why. Then run this again: only the others are left.
      when: failover_agent__was.holder | default('') != ''
      vars:
        failover_agent__now: "{{ failover_agent__after.stdout | from_json }}"
