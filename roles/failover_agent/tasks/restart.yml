---
# A restart affects neither PostgreSQL (a separate unit), the gate (in the kernel) nor the lease (in DynamoDB), which the old process
# extends (L8) and the new one resumes (L2). Fails if the node does not return to its previous state, so that no further agent is restarted.
- name: Read the cluster's status before the restart
  ansible.builtin.command: failoverctl status --json
  register: failover_agent__before
  changed_when: false
  failed_when: false
  when: rolling_role is not defined # that role has just read it

- name: Check whether a restart is still due
  ansible.builtin.include_tasks: due.yml

- name: Restart the agent # noqa: no-handler
  when: failover_agent__due.result.changed
  vars:
    failover_agent__read: "{{ rolling__status if rolling_role is defined else failover_agent__before }}"
    failover_agent__was: "{{ failover_agent__read | primacy.primacy.before_restart(inventory_hostname) }}"
  block:
    # A restart would abort the job, and a clone would start over.
    - name: Wait for a clone or rewind
      ansible.builtin.include_tasks: await_copies.yml
      vars:
        failover_agent__awaited: ["{{ inventory_hostname }}"]
      when: failover_agent__was.job in ['clone', 'rewind']

    - name: Wait until no clone, rewind or initdb is running
      primacy.primacy.host_program:
        name: wait_idle
        arguments: {node: "{{ inventory_hostname }}", timeout_s: 1200}
      when: failover_agent__was.job in ['clone', 'rewind', 'initdb']

    - name: Restart failover-agent.service
      ansible.builtin.systemd_service:
        name: failover-agent.service
        state: restarted
        daemon_reload: true

    - name: Wait until the node is back in its previous state
      primacy.primacy.host_program:
        name: wait_restarted
        arguments:
          node: "{{ inventory_hostname }}"
          state: "{{ failover_agent__was.state }}"
          epoch: "{{ failover_agent__was.epoch }}"
          timeout_s: 180
      register: failover_agent__after

    - name: Check that the lease has not moved
      ansible.builtin.assert:
        that:
          - failover_agent__now.holder == failover_agent__was.holder
          - failover_agent__now.epoch == failover_agent__was.epoch
        quiet: true
        fail_msg: >-
          LeaseMoved: before the agent on {{ inventory_hostname }} was restarted, {{ failover_agent__was.holder }} held the lease in
          epoch {{ failover_agent__was.epoch }}; now {{ failover_agent__now.holder }} holds it in epoch {{ failover_agent__now.epoch }}.
          No further agent was restarted. HINT: check `journalctl -u failover-agent` on both nodes. Then repeat the command to
          restart the remaining agents.
      when: failover_agent__was.holder != ''
      vars:
        failover_agent__now: "{{ failover_agent__after.result }}"
