---
# Runs on a node that stands back already (nofailover.yml). Asked anew, because the lease may have moved.
- name: Who holds the lease now?
  ansible.builtin.command: failoverctl status --json
  register: scaling__status
  changed_when: false

# Refused for a moment is a standby that was not heard since the agents' restart.
- name: Hand the primary over
  ansible.builtin.command: failoverctl switchover --yes
  register: scaling__handed
  changed_when: true
  until: scaling__handed.rc == 0
  retries: 10
  delay: 3
  when: (scaling__status.stdout | from_json).holder == inventory_hostname

- name: Wait until another is primary and no commit waits for this node
  ansible.builtin.command: failoverctl status --json
  register: scaling__status
  changed_when: false
  until: >-
    scaling__status.rc == 0 and (scaling__status.stdout | from_json).holder not in ['', inventory_hostname]
    and inventory_hostname not in ((scaling__status.stdout | from_json).sync or {}).members | default([])
  retries: 120
  delay: 1

# Else it would miss what is stopped next, and fence this node. It stops PostgreSQL itself.
- name: Take the node out of Pacemaker's cluster
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    enabled: false
    state: stopped
  loop: [pacemaker.service, corosync.service]
  when: primacy_has_pacemaker

# The agent first: it would start PostgreSQL again. What PostgreSQL has is on the volume then.
- name: Stop the agent, then PostgreSQL
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: stopped
  loop: [failover-agent.service, primacy-postgresql.service]
