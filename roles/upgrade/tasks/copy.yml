---
# Runs in a standby cluster whose writer has other data now. Once the lease names that, no node starts with the old data.
- name: Stage the files
  ansible.builtin.import_tasks: stage.yml

- name: Stop all agents and servers
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: stop}
  changed_when: true

- name: Make the lease name the writer's data
  ansible.builtin.command:
    argv: ["{{ upgrade__node_program }}", go-back, "{{ upgrade__request.pair_copies }}"]
  changed_when: true
  when: inventory_hostname == ansible_play_hosts_all | min

- name: Set the data aside, and start the agents with the writer's version
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: start_over, identifier: "{{ upgrade__request.pair_copies }}", discard: "{{ upgrade__request.discard_standby }}"}
  changed_when: true

- name: Wait for the agents
  ansible.builtin.command: failoverctl status --json
  register: upgrade__restarted
  changed_when: false
  until: upgrade__restarted.rc == 0
  retries: 30
  delay: 1
