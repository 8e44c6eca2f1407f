---
- name: Wait until the reader endpoints route to the primary, because no agent will move them later
  ansible.builtin.command: failoverctl status --json
  register: remove__led
  changed_when: false
  retries: 30
  delay: 1
  until: >-
    remove__led.rc == 0 and (remove__led.stdout | from_json).endpoints | selectattr('leads_to', 'defined')
    | selectattr('leads_to', 'equalto', 'reader') | rejectattr('target', 'equalto', inventory_hostname) | length == 0
  when:
    - remove_vip == 'keep' and not ansible_check_mode
    - (remove__inspection.stdout | from_json).agent_runs

# All other agents are stopped. After a crash following the first step, the gate closes when the lease expires, leaving no writer. After
# the second step, no node can claim the lease. Only then is the gate removed and PostgreSQL allowed to start as a primary.
- name: Stop and disable the primary's agent, leaving the gate open until the lease expires
  ansible.builtin.systemd_service:
    name: failover-agent.service
    state: stopped
    enabled: false
  when: (remove__inspection.stdout | from_json).agent

- name: Retire the lease
  primacy.primacy.controller:
    program: retire_lease
    request:
      region: "{{ primacy_region }}"
      table: "{{ primacy_store_table | string }}"
      cluster: "{{ remove__partition | string }}"
      node: "{{ inventory_hostname }}"

- name: Convert the node to a plain PostgreSQL server
  ansible.builtin.include_tasks: plain.yml
  vars:
    remove__role: primary

- name: Wait until the server accepts writes
  ansible.builtin.script:
    cmd: inspect.sh {{ postgresql_port }}
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: remove__after
  changed_when: false
  retries: 60
  delay: 1
  until: (remove__after.stdout | from_json).server == 'primary'
  when: not ansible_check_mode
