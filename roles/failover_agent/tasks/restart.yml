---
# A restart affects neither PostgreSQL (a separate unit), the gate (in the kernel) nor the lease (in DynamoDB), which the new process
# resumes (L2). Fails if the node does not return to its previous state, so that no further agent is restarted.
- name: Read the cluster's status before the restart
  ansible.builtin.command: failoverctl status --json
  register: failover_agent__before
  changed_when: false
  failed_when: false
  when: rolling_role is not defined # that role has just read it

- name: Check whether a restart is still due
  ansible.builtin.include_tasks: due.yml

- name: Restart the agent
  when: "'due:' in failover_agent__due.stdout"
  vars:
    failover_agent__read: "{{ rolling__status if rolling_role is defined else failover_agent__before }}"
    failover_agent__was: "{{ failover_agent__read.stdout | from_json if failover_agent__read.rc | default(1) == 0 else {} }}"
    failover_agent__state: >-
      {{ failover_agent__was.members | default([]) | selectattr('name', 'equalto', failover_agent_node)
      | map(attribute='state') | first | default('') }}
    failover_agent__job: >-
      {{ failover_agent__was.members | default([]) | selectattr('name', 'equalto', failover_agent_node)
      | map('primacy.primacy.job_of') | first | default('') }}
    failover_agent__standby: >-
      {{ failover_agent__was.members | default([]) | selectattr('state', 'equalto', 'streaming')
      | map(attribute='name') | first | default(inventory_hostname) }}
    # A released agent cannot extend its lease (L8). Pacemaker waits 20 s or more for it anyway.
    failover_agent__pauses: >-
      {{ failover_agent__state == 'running' and 'restart_ttl_s' not in failover_agent__was and not failover_agent__was.paused
      and failover_agent__was.stack | default('') != 'pacemaker' and failover_agent__standby != inventory_hostname }}
  block:
    # A restart would abort the job, and a clone would start over.
    - name: Wait for a clone or rewind
      ansible.builtin.include_tasks: await_copies.yml
      vars:
        failover_agent__awaited: ["{{ failover_agent_node }}"]
      when: failover_agent__job in ['clone', 'rewind']

    - name: Wait until no clone, rewind or initdb is running
      primacy.primacy.host_program:
        name: wait_idle
        arguments: {node: "{{ failover_agent_node }}", timeout_s: 1200}
      when: failover_agent__job in ['clone', 'rewind', 'initdb']

    # First, so that the pause cannot outlast a run that is interrupted or loses the primary.
    - name: Have a standby resume failover in five minutes # noqa: command-instead-of-module
      ansible.builtin.shell: >-
        systemctl stop primacy-resume.timer primacy-resume.service 2>/dev/null;
        systemd-run --unit=primacy-resume --collect --on-active=5min --timer-property=RemainAfterElapse=no
        --timer-property=AccuracySec=1s --property=Restart=on-failure --property=RestartSec=5s failoverctl resume
      delegate_to: "{{ failover_agent__standby }}"
      changed_when: true
      when: failover_agent__pauses | bool

    - name: Pause failover for this restart
      ansible.builtin.command: failoverctl pause --json
      register: failover_agent__pause
      changed_when: true
      when: failover_agent__pauses | bool

    - name: Restart failover-agent.service
      ansible.builtin.systemd_service:
        name: failover-agent.service
        state: restarted
        daemon_reload: true

    - name: Wait until the node is back in its previous state
      primacy.primacy.host_program:
        name: wait_restarted
        arguments:
          node: "{{ failover_agent_node }}"
          state: "{{ failover_agent__state }}"
          epoch: "{{ failover_agent__was.epoch | default(0, true) }}"
          paused: "{{ failover_agent__pauses | bool }}"
          timeout_s: 180
      register: failover_agent__after

    - name: Check that the lease has not moved
      ansible.builtin.assert:
        that:
          - failover_agent__now.holder == failover_agent__was.holder
          - failover_agent__now.epoch == failover_agent__was.epoch or failover_agent__pauses | bool
        quiet: true
        fail_msg: >-
          LeaseMoved: before the agent on {{ failover_agent_node }} was restarted, {{ failover_agent__was.holder }} held the lease in
          epoch {{ failover_agent__was.epoch }}; now {{ failover_agent__now.holder }} holds it in epoch {{ failover_agent__now.epoch }}.
          No further agent was restarted. HINT: check `journalctl -u failover-agent` on both nodes. Then run this playbook again to
          restart the remaining agents.
      when: failover_agent__was.holder | default('') != ''
      vars:
        failover_agent__now: "{{ failover_agent__after.result }}"
  always:
    # A pause that an operator began meanwhile stays. If this fails, the timer is still set.
    - name: Resume failover and cancel the timer
      ansible.builtin.shell: >-
        {{ 'failoverctl resume &&' if failover_agent__pause.rc != 0 or (failover_agent__pause.stdout | from_json).changed else '' }}
        { systemctl stop primacy-resume.timer || true; }
      delegate_to: "{{ failover_agent__standby }}"
      register: failover_agent__resume
      changed_when: true
      until: failover_agent__resume.rc == 0
      retries: 10
      delay: 2
      when: failover_agent__pauses | bool and failover_agent__pause.rc is defined
