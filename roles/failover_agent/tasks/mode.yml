---
# The lease stores the mode; agent.yml only sets it for a new cluster. These tasks apply a later change of the inventory.
# An inventory that names no mode raises async to quorum, and lowers nothing.
- name: Read the current replication mode
  primacy.primacy.host_program:
    name: read_mode
    arguments: {is_standby: "{{ primacy_is_standby }}"}
  register: failover_agent__mode_before
  changed_when: false
  check_mode: false

- name: Read the replication mode of the generation that has the clients
  primacy.primacy.host_program:
    name: read_mode
    arguments: {is_standby: false}
  delegate_to: "{{ primacy_other_hosts | first | default(inventory_hostname) }}"
  register: failover_agent__mode_previous
  changed_when: false
  check_mode: false
  when: primacy_builds_next_generation and not failover_agent__declared_mode

- name: Switch the replication mode
  ansible.builtin.command: failoverctl config --mode {{ failover_agent__mode_wanted }} --json
  register: failover_agent__mode_after
  changed_when: (failover_agent__mode_after.stdout | from_json).changed | default(false)
  when:
    - not ansible_check_mode
    - failover_agent__mode_now != failover_agent__mode_wanted

- name: Report the pending mode switch in check mode
  ansible.builtin.debug:
    msg: "lease: replication mode: {{ failover_agent__mode_now }} -> {{ failover_agent__mode_wanted }}"
  changed_when: true
  when:
    - ansible_check_mode
    - failover_agent__mode_now != failover_agent__mode_wanted
