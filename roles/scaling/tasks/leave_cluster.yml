---
# Runs on a node that already has nofailover set (nofailover.yml). The lease may have moved since, so it is read again.
- name: Look up the lease holder
  ansible.builtin.command: failoverctl status --json
  register: scaling__status
  changed_when: false

# Retried, because a standby that has not reported since the agents restarted is refused at first.
- name: Switch over to a standby
  ansible.builtin.command: failoverctl switchover --yes --json
  environment:
    PRIMACY_REASON: "{{ (hostvars[primacy_controller].primacy__lock.playbook | default('a playbook'))[:200] }}"
    PRIMACY_LOSE_UNLOGGED_ROWS: "{{ (primacy_lose_unlogged_rows | bool or update_lose_unlogged_rows | default(false) | bool) | string }}"
  register: scaling__handed
  changed_when: true
  until: scaling__handed.rc == 0
  retries: 10
  delay: 3
  when: (scaling__status.stdout | from_json).holder == inventory_hostname

- name: Name the logical slots that were lost
  ansible.builtin.include_role: {name: rolling, tasks_from: lost}
  vars:
    rolling__switched: "{{ scaling__handed }}"
  when: (scaling__status.stdout | from_json).holder == inventory_hostname

- name: Wait until another node is primary and this one has left the sync set
  ansible.builtin.command: failoverctl status --json
  register: scaling__status
  changed_when: false
  until: >-
    scaling__status.rc == 0 and (scaling__status.stdout | from_json).holder not in ['', inventory_hostname]
    and inventory_hostname not in ((scaling__status.stdout | from_json).sync or {}).members | default([])
  retries: 120
  delay: 1

- name: Lower the votes that the remaining nodes need for quorum
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'keep_quorum.sh') }}", keep_quorum.sh, "{{ primacy_node_count | string }}"]
    expand_argument_vars: false
  changed_when: true
  delegate_to: "{{ groups['shrink_stays'] | sort | first }}"
  when: primacy_has_pacemaker and inventory_hostname in primacy_node_hosts

# Otherwise Pacemaker would treat the next step as a failure and fence this node. It stops PostgreSQL itself.
- name: Remove the node from the Pacemaker cluster
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    enabled: false
    state: stopped
  loop: [pacemaker.service, corosync.service]
  when: primacy_has_pacemaker and inventory_hostname in primacy_node_hosts

# The agent first: it would start PostgreSQL again. The clean shutdown flushes all data to the volume.
- name: Stop the agent, then PostgreSQL
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: stopped
  loop: [failover-agent.service, primacy-postgresql.service]
