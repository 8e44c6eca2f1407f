---
# Changes nothing on the hosts. Sets upgrade_plan on localhost.
- name: Determine this controller's release of the agent
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: build

- name: Read the node, once no upgrade is under way
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: inspect, wanted_dir: "{{ upgrade__data_dir }}"}
  register: upgrade__inspection
  check_mode: false
  until: upgrade__inspection is failed or not upgrade__inspection.result.busy
  retries: 30000 # longer than the agents let an upgrade take
  delay: 3

- name: Choose the step
  ansible.builtin.set_fact:
    upgrade_plan: "{{ upgrade__request | primacy.primacy.upgrade_plan(dict(ansible_play_hosts | zip(upgrade__nodes))) }}"
  delegate_to: localhost
  delegate_facts: true
  run_once: true
  vars:
    upgrade__nodes: "{{ ansible_play_hosts | map('extract', hostvars, ['upgrade__inspection', 'result']) }}"

- name: Refuse what cannot work
  ansible.builtin.assert:
    that: upgrade__plan.problems | length == 0
    quiet: true
    fail_msg: |-
      {% for problem in upgrade__plan.problems %}
      {{ problem }}
      {% endfor %}
      Nothing was changed.
  run_once: true

- name: Require the program that the steps need
  ansible.builtin.include_role: {name: failover_agent, tasks_from: require_node_program}
  when: upgrade__plan.step != 'nothing'

- name: Wait for the read replicas
  ansible.builtin.include_role: {name: failover_agent, tasks_from: await_replicas}
  when: upgrade__plan.step == 'upgrade'

- name: Require one primary and streaming standbys
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 15}
  when: upgrade__plan.step == 'upgrade' or (upgrade__plan.step == 'nothing' and upgrade_remove_old | bool)
